import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { COUNT_NODEDOWN } from '../peers/erlang/erlang.ts'
import { openCluster } from '../support/cluster.ts'
import { blocks, sectionOf } from '../support/documents.ts'
import { untilFullMesh } from '../support/full-mesh.ts'
import { missingPrograms } from '../support/programs.ts'
import { until } from '../support/until.ts'
import { type Installed, installProject, run } from './installed.ts'

// wrangler reads these variables when it is loaded. They keep the tests off the network.
Object.assign(process.env, { CLOUDFLARE_CF_FETCH_ENABLED: 'false', WRANGLER_SEND_METRICS: 'false' })
const { createTestHarness } = await import('wrangler')

const bin = dirname(process.execPath)
const EXAMPLE_URL = 'https://rollcall.example.workers.dev'

// A little more than a minute. With exactly one, the lease and the grace period both end at a run, and the jobs' startup times decide on which
// side each agent is. One may then remove the node while another still dials it.
const PERIOD_MS = 72_000

// The test moves the clocks of the agents and of the Worker, so that ten minutes take seconds.
const WORKER_WITH_CLOCK = `import worker from './worker.js'
export { RegistryObject } from './worker.js'
const now = Date.now
let offsetMs = 0
Date.now = () => now() + offsetMs
export default {
  fetch(request, ...rest) {
    if (!request.headers.has('offset')) return worker.fetch(request, ...rest)
    offsetMs = Number(request.headers.get('offset'))
    return new Response()
  },
}`

/** Writes a `node` into a directory, whose clock is ahead by `offsetMs`. */
async function writeNode(programs: string, offsetMs: number): Promise<void> {
  const preload = `data:text/javascript,const now = Date.now; Date.now = () => now() + ${offsetMs}`
  await writeFile(join(programs, 'node'), `#!/bin/sh\nexec '${process.execPath}' --import '${preload}' "$@"\n`, {
    mode: 0o755,
  })
}

/** Follows the steps of "A cron job per node" in docs/guides/scheduled.md, with a registry. */
export function itFollowsCronGuide({ directory, root, missing }: Installed): void {
  const rollcall = join(directory, 'node_modules/.bin/rollcall')

  /** Step 1, with workerd in place of Cloudflare. */
  async function deployFunction(t: TestContext, page: string) {
    const cwd = await mkdtemp(join(directory, 'project-'))
    const init = /rollcall (init worker.*) --source/.exec(page)[1]
    const [, token] = /ROLLCALL_TOKEN=(\S+)/.exec(await run([rollcall, ...init.split(' ')], { cwd, bin }))
    const [, ttl] = /add `(ttl: .*?)` to the registry/.exec(page)
    const config = join(cwd, 'rollcall-worker/rollcall.yaml')
    await writeFile(config, (await readFile(config, 'utf8')).replace(/^( +)store: .*/m, `$&\n$1${ttl}`))
    const [check] = blocks(await readFile(join(root, 'docs/guides/operations.md'), 'utf8'), 'sh')
    await installProject({ cwd: join(cwd, 'rollcall-worker'), bin })
    // wrangler runs the check in the current directory.
    const before = process.cwd()
    process.chdir(join(cwd, 'rollcall-worker'))
    await writeFile('clock.js', WORKER_WITH_CLOCK)
    await writeFile(
      'wrangler.toml',
      (await readFile('wrangler.toml', 'utf8')).replace('main = "worker.js"', 'main = "clock.js"'),
    )
    const harness = createTestHarness({ root: process.cwd(), workers: [{ configPath: 'wrangler.toml' }] })
    t.after(async () => {
      await harness.close()
      process.chdir(before)
    })
    const { url } = await harness.listen()
    return { url: url.origin, token, check, stop: () => harness.close() }
  }

  it('the cron jobs of docs/guides/scheduled.md connect four nodes, and remove the one whose job has ended', {
    skip: missing || missingPrograms('erl', 'curl'),
    timeout: 900_000,
  }, async (t) => {
    const guide = await readFile(join(root, 'docs/guides/scheduled.md'), 'utf8')
    const page = sectionOf(guide, 'A cron job per node')
    const [, register] = /add `(register: .*?)` to/.exec(page)
    const [, policy] = /add `(policy: .*?)` to/.exec(page)
    const config = blocks(page, 'yaml')[0]
      .replace(/(- function: .*) \}/, `$1, ${register} }`)
      .replace(/^( +)sources:/m, `$1${policy}\n$&`)
    const programs = await mkdtemp(join(directory, 'programs-'))
    const { url, token, check, stop } = await deployFunction(t, page)
    const cluster = await openCluster(t)
    const epmd = await cluster.epmd()

    /** Steps 2 and 3, with a directory as the machine. */
    async function setUpMachine(name: string) {
      const crontab = blocks(page, 'crontab')[0].replace('app@10.0.0.5', name).replace('the-token-of-step-1', token)
      const variables = Object.fromEntries([...crontab.matchAll(/^(\w+)=(.*)$/gm)].map(([, ...pair]) => pair))
      const peer = await cluster.boot(name, { client: 'none', cookie: variables.RELEASE_COOKIE })
      const home = await mkdtemp(join(directory, 'machine-'))
      await mkdir(join(home, 'etc/rollcall'), { recursive: true })
      await writeFile(join(home, 'etc/rollcall/rollcall.yaml'), config.replace(EXAMPLE_URL, url))
      const PATH = variables.PATH.replace('/usr/local/bin', `${programs}:${dirname(rollcall)}`)
      // What cron sets itself, and the epmd of this test.
      const env = { HOME: home, LOGNAME: 'app', SHELL: '/bin/sh', ERL_EPMD_PORT: String(epmd.port), ...variables, PATH }
      const job = /^(?:\* ){5}(.*)$/m.exec(crontab)[1].replace('/etc/', `${home}/etc/`)
      return { peer, runJob: () => promisify(execFile)('/bin/sh', ['-c', job], { cwd: home, env }) }
    }

    async function runRound(round: number, some: typeof machines): Promise<void> {
      const offsetMs = Math.max(0, startedAt + round * PERIOD_MS - Date.now())
      await writeNode(programs, offsetMs)
      await fetch(url, { headers: { offset: String(offsetMs) } })
      const outputs = await Promise.all(some.map(({ runJob }) => runJob()))
      for (const { stdout, stderr } of outputs) assert.equal(stdout + stderr, '', `in round ${round}`)
    }

    const machines = await Promise.all(['a', 'b', 'c', 'd'].map((name) => setUpMachine(`${name}@127.0.0.1`)))
    const peers = machines.map(({ peer }) => peer)
    const [staying, fourth] = [machines.slice(0, 3), peers[3]]
    const startedAt = Date.now()
    for (const round of [0, 1]) await runRound(round, machines)
    await untilFullMesh(peers)
    const variables = [`ROLLCALL_TOKEN=${token}`, `ROLLCALL_URL=${url}`]
    const runCheck = () => run(['env', ...variables, 'sh', '-c', check], { cwd: directory, bin })
    // A registry is partial for its first ttl.
    await assert.rejects(runCheck(), /web: unknown\n.*the registry has just started.*\nmembers(\n {2}connected .*){4}/)

    for (const { peer } of staying) await peer.evaluate(COUNT_NODEDOWN)
    for (let round = 2; round <= 6; round++) await runRound(round, staying)
    assert.equal(await fourth.evaluate('length(nodes())'), '3', '6 minutes after its last run')
    await runRound(7, staying)
    await until('the fourth node to be alone', async () => (await fourth.evaluate('nodes()')) === '[]', {
      timeoutMs: 30_000,
    })

    for (const round of [8, 9]) await runRound(round, staying)
    await assert.rejects(runCheck(), /web: degraded\n {2}Expired without having left: d@127\.0\.0\.1\./)
    await run(['env', ...variables, 'node_modules/.bin/rollcall', 'acknowledge'], { cwd: directory, bin })
    assert.match(await runCheck(), /^web: connected/)

    await stop()
    await writeNode(programs, startedAt + 10 * PERIOD_MS - Date.now())
    await Promise.allSettled(staying.map(({ runJob }) => runJob()))
    await untilFullMesh(peers.slice(0, 3))
    // A job whose lookup is slow redials the node that another job has just removed, and then removes it too. So only the names are certain.
    for (const { peer } of staying)
      assert.equal(await peer.evaluate('lists:usort(ets:tab2list(losses))'), `[{'${fourth.node}'}]`)
    assert.equal(await fourth.evaluate('nodes()'), '[]')
  })
}
