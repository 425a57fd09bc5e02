import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { TestContext } from 'node:test'
import { stringify } from 'yaml'
import { temporaryDirectory } from '../support/cli-process.ts'
import { freePort } from '../support/free-ports.ts'

/** Starts Prometheus with the text of a rule file. Returns a function that gets the `data` of a path of its API. */
export async function startPrometheus(t: TestContext, targets: readonly string[], rules: string) {
  const address = `127.0.0.1:${await freePort()}`
  const settings = {
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    rule_files: ['rules.yaml'],
    scrape_configs: [{ job_name: 'rollcall', static_configs: [{ targets }] }],
  }
  const directory = await temporaryDirectory({ 'prometheus.yml': stringify(settings), 'rules.yaml': rules })
  // Debian's build has one default path for all processes, so a test would see the samples of earlier runs.
  const flags = ['--config.file=prometheus.yml', '--storage.tsdb.path=data', `--web.listen-address=${address}`]
  const server = spawn('prometheus', flags, { cwd: directory.path, stdio: 'ignore' })
  const exited = once(server, 'exit')
  t.after(async () => {
    server.kill('SIGKILL')
    await exited
    await directory.remove()
  })
  return async (path: string) => (await (await fetch(`http://${address}/api/v1/${path}`)).json()).data
}
