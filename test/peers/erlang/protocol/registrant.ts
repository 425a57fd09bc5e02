import { systemClock } from '../../../../runtime/clock.ts'
import { createLog } from '../../../../agent/run/log.ts'
import { register } from '../../../../beam/epmd/registration.ts'

// A process that only holds a registration: node registrant.ts BASENAME PORT EPMD_PORT. It ends with its stdin.
const [basename = '', port, epmdPort] = process.argv.slice(2)

await register({
  basename,
  port: Number(port),
  hidden: true,
  epmd: { host: '127.0.0.1', port: Number(epmdPort), addresses: [] },
  signal: new AbortController().signal,
  clock: systemClock,
  log: createLog('info'),
  onServing: (serving) => process.stdout.write(`serving ${serving}\n`),
})
process.stdout.write('registered\n')
process.stdin.on('end', () => process.exit()).resume()
