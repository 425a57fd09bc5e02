import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { type Controls, serveControl } from '../../../agent/server/control-socket.ts'
import { addressOf, type ControlCommand, sendCommand } from '../../../agent/server/control-client.ts'
import { describeDiscovery } from '../../../cli/commands/control.ts'
import { printError } from '../../../cli/terminal/print.ts'
import { createAgent } from '../../../agent/index.ts'
import { controlPathOf } from '../../../core/config/control-path.ts'
import { AnyCodeError, RollcallError } from '../../../core/common/error.ts'
import { soon, until } from '../../support/until.ts'
import { configOf, createFakeMesh, createFakeLog, listing } from '../../support/fakes.ts'

const LIMIT = { timeoutMs: 10_000 }
const COMMANDS = ['leave', 'discover', 'pause', 'resume'] as const satisfies readonly ControlCommand[]

function directoryOf(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-control-'))
  t.after(() => rmSync(directory, { recursive: true }))
  return directory
}

/** Serves a control socket that only records its commands. */
async function serve(t: TestContext, path: string, given: Partial<Controls> = {}) {
  const [ended, asked] = [new AbortController(), [] as string[]]
  const note = (command: string) => () => void asked.push(command)
  const controls: Controls = {
    leave: async () => note('leave')(),
    discover: async () => {
      asked.push('discover')
      return { connected: ['b@h'], errors: [] }
    },
    pause: note('pause'),
    resume: note('resume'),
    ...given,
  }
  const { closed } = await serveControl(path, { controls, signal: ended.signal })
  t.after(async () => {
    ended.abort()
    await soon('the socket to close', closed)
  })
  return { asked, closed, ended }
}

test('each command reaches the agent, and its result comes back', async (t) => {
  const path = join(directoryOf(t), 'control.sock')
  const { asked } = await serve(t, path)
  for (const command of COMMANDS) {
    const result = await sendCommand(path, command)
    assert.deepEqual(result, command === 'discover' ? { connected: ['b@h'], errors: [] } : {})
  }
  assert.deepEqual(asked, COMMANDS)
})

test('a command that the agent cannot carry out is an error with its code', async (t) => {
  const path = join(directoryOf(t), 'control.sock')
  const leave = async () => {
    throw new AnyCodeError('node_down', 'The node is down.')
  }
  await serve(t, path, { leave })
  await assert.rejects(sendCommand(path, 'leave'), { code: 'node_down', message: /leave.*The node is down/ })
})

test('the socket is for its user only from its first instant, and so is a directory that is made for it', async (t) => {
  const directory = join(directoryOf(t), 'made')
  const path = join(directory, 'control.sock')
  const before = process.umask(0)
  try {
    const serving = serve(t, path)
    let mode: number | undefined
    while (mode === undefined) {
      await new Promise((resolve) => setImmediate(resolve))
      mode = statSync(path, { throwIfNoEntry: false })?.mode
    }
    assert.equal((mode & 0o777).toString(8), '600')
    await serving
    assert.equal(process.umask(), 0)
  } finally {
    process.umask(before)
  }
  assert.equal((statSync(directory).mode & 0o777).toString(8), '700')
})

test('a live socket is agent_running, a dead one is replaced, and the file goes with the agent', async (t) => {
  const path = join(directoryOf(t), 'control.sock')
  const first = await serve(t, path)
  await assert.rejects(serve(t, path), { code: 'agent_running', message: /control\.sock.*agent\.control/ })
  assert.deepEqual(await sendCommand(path, 'pause'), {})
  first.ended.abort()
  await first.closed
  assert.equal(statSync(path, { throwIfNoEntry: false }), undefined)
  assert.equal(await sendCommand(path, 'pause'), undefined)

  // As a killed agent leaves it: the file is there, and nobody listens.
  const killed = createServer().listen(path)
  await once(killed, 'listening')
  renameSync(path, `${path}.kept`)
  killed.close()
  await once(killed, 'close')
  renameSync(`${path}.kept`, path)
  assert.ok(statSync(path).isSocket())
  assert.equal(await sendCommand(path, 'pause'), undefined)
  const { asked } = await serve(t, path)
  await sendCommand(path, 'resume')
  assert.deepEqual(asked, ['resume'])
})

test('a file that is not a socket is left alone', async (t) => {
  const path = join(directoryOf(t), 'notes.txt')
  writeFileSync(path, 'mine')
  await assert.rejects(serve(t, path), { code: 'control_failed', message: /notes\.txt .*not a socket/ })
  assert.equal(statSync(path).size, 4)
})

test('the socket is beside the state file, and two states in one directory have two sockets', () => {
  for (const [state, path] of [
    ['state.json', 'control.sock'],
    ['/var/lib/rollcall/state.json', '/var/lib/rollcall/control.sock'],
    ['/var/lib/rollcall/web-state.json', '/var/lib/rollcall/web-state.json.sock'],
    ['./10.0.0.5', './10.0.0.5.sock'],
  ] as const) {
    assert.equal(controlPathOf({ state }), path)
  }
  assert.equal(controlPathOf({ state: 'state.json', control: 'mine' }), 'mine')
  assert.equal(controlPathOf({}), undefined)
})

test('on Windows the socket is a pipe that is named after the path', () => {
  assert.match(addressOf('/var/lib/rollcall/control.sock', 'win32'), /^\\\\\.\\pipe\\rollcall-[^\\/:]*control\.sock$/)
  assert.equal(addressOf('control.sock', 'linux'), 'control.sock')
})

test('a second agent with the same state stops before it touches the node, and the first continues', async (t) => {
  const state = join(directoryOf(t), 'state.json')
  const { config, loadSource } = configOf({ s: listing(() => ['a@10.0.0.1']) }, { agent: { state } })
  const [one, other] = [createFakeMesh('a@10.0.0.1'), createFakeMesh('a@10.0.0.1')]
  const first = createAgent(config, { loadSource, log: createFakeLog(), distribution: one })
  t.after(() => first.stop())
  await first.start()
  const second = createAgent(config, { loadSource, log: createFakeLog(), distribution: other })
  await assert.rejects(second.start(), { code: 'agent_running' })
  assert.deepEqual(other.calls, [])
  assert.deepEqual(await sendCommand(join(state, '../control.sock'), 'resume'), {})
})

test('a paused agent observes and changes nothing, and catches up when it resumes', async (t) => {
  const state = join(directoryOf(t), 'state.json')
  const nodes = ['a@10.0.0.1']
  const { config, loadSource } = configOf({ s: listing(() => nodes) }, { agent: { state }, intervalMs: 100 })
  const mesh = createFakeMesh('a@10.0.0.1')
  const agent = createAgent(config, { loadSource, log: createFakeLog(), distribution: mesh })
  t.after(() => agent.stop())
  await agent.start()
  const control = join(state, '../control.sock')
  await sendCommand(control, 'pause')
  nodes.push('b@10.0.0.2')
  await until(
    'the plan to know the new node',
    () => agent.plan()?.state.topologies.web?.sources.s?.listed.length === 2,
    LIMIT,
  )
  assert.equal(agent.plan()?.paused, true)
  await assert.rejects(sendCommand(control, 'discover'), { code: 'paused', message: /rollcall resume/ })
  assert.ok(!mesh.calls.some((call) => call.startsWith('connect')), mesh.calls.join())
  await sendCommand(control, 'resume')
  await until('the new node to be connected', () => mesh.links.has('b@10.0.0.2'), LIMIT)
  assert.equal(agent.plan()?.paused, undefined)
})

test('discover prints each node, and each failure with what it is about', () => {
  const error = { code: 'x', message: 'no response' }
  const about = [{ topology: 'web', node: 'c@h' }, { topology: 'web', source: 'dns' }, { topology: 'web' }, {}]
  const errors = about.map((each) => ({ ...each, ...error }))
  assert.deepEqual(describeDiscovery({ connected: ['b@h'], errors }), [
    '1 node is connected',
    '  b@h',
    'c@h: no response',
    'web dns: no response',
    'web: no response',
    'no response',
  ])
  assert.deepEqual(describeDiscovery({ connected: [], errors: [] }), ['0 nodes are connected'])
})

test('an unexpected error is a bug, with its stack on demand', (t) => {
  const written: string[] = []
  t.mock.method(process.stderr, 'write', (text: string) => written.push(text) > 0)
  const said = (error: unknown, options = {}) => [printError(error, options), written.splice(0).join('')]
  for (const [thrown, fact] of [
    [new TypeError('x is not y'), /x is not y/],
    ['a word', /a word/],
  ] as const) {
    const [code, text] = said(thrown)
    assert.equal(code, 1)
    for (const part of [fact, /bug|internal error/i, /--debug/, /report/i]) assert.match(String(text), part)
    assert.doesNotMatch(String(text), /\n {4}at /)
  }
  assert.match(String(said(new TypeError('x is not y'), { debug: true })[1]), /^TypeError: x is not y\n {4}at /)
  assert.deepEqual(said(new RollcallError('config', 'a: expected b, got c')), [2, 'a: expected b, got c\n'])
})
