import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { type TestContext, test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import { createExecDistribution } from '../../../agent/distributions/exec.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { complete, createScripted } from '../../support/scripted.ts'

const SELF = 'a@10.0.0.1'
const [B, C] = ['b@10.0.0.2', 'c@10.0.0.3'] as const
const { signal } = new AbortController()

/** A distribution that stores each connection as a file and logs its calls in another file. */
async function setUp(t: TestContext, { list = `ls $0/links` } = {}) {
  const directory = await mkdtemp('/tmp/rollcall-mesh-')
  t.after(() => rm(directory, { recursive: true }))
  await mkdir(`${directory}/links`)
  const note = 'echo $1 $2 $3 >>$0/calls'
  const mesh = createExecDistribution(
    {
      connect: ['sh', '-c', `${note}; touch $0/links/$1`, directory, '{node}', '{host}', 'p{port}'],
      disconnect: ['sh', '-c', `${note}; rm $0/links/$1`, directory, '{node}', '{host}'],
      list: ['sh', '-c', list, directory],
    },
    { self: SELF },
  )
  const calls = async () => (await readFile(`${directory}/calls`, 'utf8')).trimEnd().split('\n')
  return { directory, mesh, calls }
}

test('connect, list and disconnect run the programs with node, host and port filled in', async (t) => {
  const { mesh, calls } = await setUp(t)
  assert.deepEqual(await mesh.list(), [])
  await mesh.connect(B, { address: { host: '192.0.2.7', port: 4370 }, signal })
  await mesh.connect(C, { address: { host: '192.0.2.8', port: 4371 }, signal })
  assert.deepEqual(await mesh.list(), [B, C])
  await mesh.disconnect(B, { reason: 'absent', signal })
  assert.deepEqual(await mesh.list(), [C])
  assert.deepEqual(await calls(), [`${B} 192.0.2.7 p4370`, `${C} 192.0.2.8 p4371`, `${B} 10.0.0.2`])
})

test('a disconnect gets the address of the dial, also in a later run and when the node leaves', async (t) => {
  const { directory, calls } = await setUp(t)
  const exec = {
    connect: ['touch', `${directory}/links/{node}`],
    disconnect: ['sh', '-c', 'echo $2 >>$0/calls; rm $0/links/$1', directory, '{node}', '{host}:{port}'],
    list: ['ls', `${directory}/links`],
  }
  const raw = {
    node: SELF,
    distribution: { exec },
    topologies: { web: { sources: [{ static: { nodes: [] } }], policy: { drain: '0s' } } },
    agent: { state: `${directory}/state.json` },
    log: { level: 'silent' },
  }
  const b = { node: B, status: 'up', address: { host: '192.0.2.7', port: 4370 } }
  const c = { node: C, status: 'up', address: { host: '192.0.2.8', port: 4371 } }
  async function run(members: object[], work: (agent) => Promise<unknown>): Promise<void> {
    const loadSource = async () => createScripted(complete(SELF, ...members)).source
    const agent = createAgent(parseConfig(raw, { file: 'test', env: {} }), { loadSource })
    t.after(() => agent.stop())
    await work(agent)
    await agent.stop()
  }
  await run([b, c], (agent) => agent.discover())
  await run([{ ...b, status: 'leaving' }, c], (agent) => agent.discover())
  await run([], (agent) => agent.leave())
  assert.deepEqual(await calls(), ['192.0.2.7:4370', '192.0.2.8:4371'])
})

test('a port that no source gives is an error, not an empty argument', async (t) => {
  const { mesh } = await setUp(t)
  await assert.rejects(mesh.connect(B, { signal }), { code: 'no_address' })
})

test('names with a port, a colon or a tilde are connected and listed, and leave disconnects them all', async (t) => {
  const { mesh } = await setUp(t)
  const nodes = ['edge~1@host', 'job:7@host', 'vpn@10.0.0.6:51820']
  for (const node of nodes) await mesh.connect(node, { address: { host: 'fd00::6', port: 1 }, signal })
  assert.deepEqual(await mesh.list(), nodes)
  await mesh.leave()
  assert.deepEqual(await mesh.list(), [])
})

test('a program is not started with a name or an address that could be an option or shell code', async (t) => {
  const { mesh, calls } = await setUp(t)
  const refused = { code: 'bad_node_name' }
  for (const node of ['--eval@10.0.0.2', 'b@-h', 'b$(true)@h', 'b;true@h']) {
    await assert.rejects(mesh.connect(node, { address: { host: 'h', port: 1 }, signal }), refused)
    await assert.rejects(mesh.disconnect(node, { reason: 'absent', signal }), refused)
  }
  for (const host of ['-h', '`true`', 'h true', 'h\ntrue'])
    await assert.rejects(mesh.connect(B, { address: { host, port: 1 }, signal }), refused)
  await assert.rejects(calls(), { code: 'ENOENT' })
})

test('the list has neither this node nor a name that is shell code, which would make leaving fail', async (t) => {
  const { mesh } = await setUp(t, { list: `echo ${SELF}; echo ${B}; echo 'c(1)@h'` })
  assert.deepEqual(await mesh.list(), [B])
})

test('a program that fails is an error with its output', async () => {
  const mesh = createExecDistribution(
    { connect: ['sh', '-c', 'echo refused >&2; exit 1'], disconnect: ['false'], list: ['false'] },
    { self: SELF },
  )
  await assert.rejects(mesh.connect(B, { signal }), { code: 'program_failed', message: /\b1\b.*refused/ })
  await assert.rejects(mesh.disconnect(B, { reason: 'absent', signal }), { code: 'program_failed' })
  await assert.rejects(mesh.list(), { code: 'program_failed' })
})

test('a list with anything but node names is an error, because a skipped node would look disconnected', async (t) => {
  for (const line of ['connection reset', '//c@10.0.0.3']) {
    const { mesh } = await setUp(t, { list: `echo ${B}; echo '${line}'` })
    await assert.rejects(mesh.list(), { code: 'bad_output' })
  }
})

test('close ends running programs', async (t) => {
  const { mesh } = await setUp(t, { list: 'exec sleep 10' })
  const listing = mesh.list()
  await mesh.close()
  await assert.rejects(listing)
})

// Regression test: with ten thousand dials at once, a process that could not be started had no pipes, and the error ended the agent.
test('if no process can be started, the call fails and the agent continues', () => {
  const program = new URL('../../../runtime/run-program.ts', import.meta.url).href
  const script = `
    const { runProgram } = await import(${JSON.stringify(program)})
    const run = () => runProgram(['true'], { signal: new AbortController().signal, timeoutMs: 60_000 })
    const ends = await Promise.allSettled(Array.from({ length: 50 }, run))
    console.log(JSON.stringify([...new Set(ends.map(({ status, reason }) => reason?.code ?? status))].sort()))`
  const shell = ['-c', 'ulimit -n 50; exec "$0" --input-type=module -e "$1"', process.execPath, script]
  const printed = execFileSync('sh', shell, { encoding: 'utf8' })
  assert.deepEqual(JSON.parse(printed), ['fulfilled', 'program_failed'])
})

test('a node that is commented out in the list is not connected', async (t) => {
  const { mesh } = await setUp(t, { list: `echo '# peers'; echo '#old@10.0.0.9'; echo '${B}'` })
  assert.deepEqual(await mesh.list(), [B])
})
