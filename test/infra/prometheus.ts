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
  const server = spawn('prometheus', ['--config.file=prometheus.yml', `--web.listen-address=${address}`], {
    cwd: directory.path,
    stdio: 'ignore',
  })
  const exited = once(server, 'exit')
  t.after(async () => {
    server.kill('SIGKILL')
    await exited
    await directory.remove()
  })
  return async (path: string) => (await (await fetch(`http://${address}/api/v1/${path}`)).json()).data
}
