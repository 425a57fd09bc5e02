import { serveEpmd } from '../../../../beam/epmd/server.ts'
import { EPMD_PORT } from '../../../../beam/epmd/client.ts'
import { alive, ask, framed, say } from '../../../support/epmd-wire.ts'
import { createFakeLog } from '../../../support/fakes.ts'

// Prints how our epmd answers a host that is not on the loopback: node epmd-stranger.ts HOST [ADDRESS…]. Run it in its own network
// namespace.
const [host = '', ...addresses] = process.argv.slice(2)

const log = createFakeLog()
const server = await serveEpmd({ port: EPMD_PORT, log, ...(addresses.length > 0 && { addresses }) })
const node = await say(EPMD_PORT, alive('a'))
await node.heard(6)
const answers: Record<string, string> = {}
for (const [what, request] of Object.entries({
  register: alive('b'),
  dump: framed('d'),
  kill: framed('k'),
  port: framed('za'),
  names: framed('n'),
})) {
  answers[what] = (await ask(EPMD_PORT, request, host)).toString('latin1')
}
await server.close()
process.stdout.write(JSON.stringify({ answers, log: log.lines }))
