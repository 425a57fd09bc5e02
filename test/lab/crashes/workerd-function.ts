// Runs the discovery function on workerd, which must be started from inside the server's network namespace:
// node workerd-function.ts DIRECTORY PORT SOURCE CONFIG
import { startWorker } from '../bench/registry-hosts.ts'

const [directory, port, source, config] = process.argv.slice(2)
const workerd = await startWorker({ directory, port: Number(port), source }, config)
workerd.process.stdout.pipe(process.stdout)
