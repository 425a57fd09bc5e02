// Runs a bundled Worker in workerd, and calls its `scheduled` handler. wrangler cannot do that with a VPC Network binding, which needs an account.
// https://github.com/cloudflare/workerd/blob/main/src/workerd/server/workerd.capnp
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { until } from '../../support/until.ts'
import { freePort } from '../../support/free-ports.ts'

export interface ScheduledSettings {
  /** The directory with the bundle, `worker.js`. */
  readonly directory: string
  readonly date: string
  readonly flags: readonly string[]
  readonly vars: Readonly<Record<string, string>>
  /** The name of the binding that leads to `networkPort`. */
  readonly binding: string
  readonly networkPort: number
  /** The gateway for everything else: the global `fetch`, and any socket that does not use the binding. */
  readonly internetPort: number
}

export interface ScheduledWorker {
  /** Resolves with the outcome of one invocation: `ok` or `exception`. */
  readonly trigger: () => Promise<string>
  /** Resolves when the Worker has logged or thrown something that matches. */
  readonly logged: (pattern: RegExp) => Promise<void>
  readonly logs: () => string
  /** The CPU time of workerd so far, in steps of 10 ms. */
  readonly cpuMs: () => Promise<number>
}

const WORKERD = join(import.meta.dirname, '../../node_modules/wrangler/node_modules/.bin/workerd')
const CRON = `export default { fetch: async (_, { WORKER }) => new Response((await WORKER.scheduled({ cron: '* * * * *' })).outcome) }`

/** Starts workerd for one test. */
export async function startScheduledWorker(t: TestContext, settings: ScheduledSettings): Promise<ScheduledWorker> {
  const port = await freePort()
  const file = join(settings.directory, `${port}.capnp`)
  await writeFile(file, configOf(settings, port))
  const child = spawn(WORKERD, ['serve', '--experimental', '--verbose', '--control-fd=1', file])
  const exited = once(child, 'exit')
  t.after(async () => {
    child.kill('SIGKILL')
    await exited
  })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const logs = () => output
  const logged = (pattern: RegExp) =>
    until(`workerd to log ${pattern}`, () => pattern.test(output), { hint: logs, timeoutMs: 60_000 })
  await logged(/"event":"listen"/)
  async function cpuMs(): Promise<number> {
    const [user, system] = (await readFile(`/proc/${child.pid}/stat`, 'utf8')).split(' ').slice(13, 15)
    return 10 * (Number(user) + Number(system))
  }
  return { cpuMs, trigger: async () => await (await fetch(`http://127.0.0.1:${port}`)).text(), logged, logs }
}

function configOf({ date, flags, vars, binding, networkPort, internetPort }: ScheduledSettings, port: number): string {
  const texts = Object.entries(vars).map(([name, text]) => `(name = "${name}", text = ${JSON.stringify(text)})`)
  return `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "controller", worker = (
      modules = [(name = "worker.js", esModule = embed "worker.js")],
      compatibilityDate = "${date}", compatibilityFlags = ${JSON.stringify(flags)},
      bindings = [(name = "${binding}", service = "network"), ${texts.join(', ')}])),
    (name = "cron", worker = (
      modules = [(name = "cron.js", esModule = ${JSON.stringify(CRON)})],
      compatibilityDate = "${date}", compatibilityFlags = ["service_binding_extra_handlers"],
      bindings = [(name = "WORKER", service = "controller")])),
    (name = "network", external = (address = "127.0.0.1:${networkPort}", http = ())),
    (name = "internet", external = (address = "127.0.0.1:${internetPort}", http = (style = proxy)))],
  sockets = [(name = "cron", address = "127.0.0.1:${port}", http = (), service = "cron")]);
`
}
