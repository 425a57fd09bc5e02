import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdir, mkdtemp, readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import { createStateWriter, readStateFile, writeState } from '../../../agent/run/state-file.ts'
import { plan } from '../../../core/plan/plan.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { emptyState, type State } from '../../../core/plan/state.ts'
import { complete, configOf, createFakeLog, createFakeMesh, listing } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const readState = async (file, log) => (await readStateFile(file, log)).saved

const SELF = 'a@10.0.0.1'
const B = 'b@10.0.0.2'

async function directoryOf(t: TestContext): Promise<string> {
  const directory = await mkdtemp('/tmp/rollcall-state-')
  t.after(() => rm(directory, { recursive: true }))
  return directory
}

function stateOf(now = 1_000): State {
  const observations = [complete('s', now, [SELF, B])]
  const web = { sources: ['s'], intervalMs: 5_000, policy: { ...defaultPolicy }, observations }
  return plan(undefined, { self: SELF, now, links: [], topologies: { web } }).state
}

test('a written state can be read again, and only its owner may read it', async (t) => {
  const file = `${await directoryOf(t)}/state.json`
  const log = createFakeLog()
  await writeState(file, emptyState(SELF, 1))
  await writeState(file, stateOf())
  assert.deepEqual(await readState(file, log), stateOf())
  assert.equal((await stat(file)).mode & 0o777, 0o600)
  assert.deepEqual(log.lines, [])
})

test('a file that others can read is replaced by a private one', async (t) => {
  const file = `${await directoryOf(t)}/state.json`
  await writeFile(file, '{}', { mode: 0o644 })
  await writeState(file, stateOf())
  assert.equal((await stat(file)).mode & 0o777, 0o600)
})

test('a missing file means no state, without a warning', async (t) => {
  const log = createFakeLog()
  assert.equal(await readState(`${await directoryOf(t)}/none.json`, log), undefined)
  assert.deepEqual(log.lines, [])
})

for (const text of ['', '{"version":1', '[]', '"state"', '{"version":1,"self":"a@h"}', 'null']) {
  test(`a file with ${JSON.stringify(text)} gives a warning and no state`, async (t) => {
    const file = `${await directoryOf(t)}/state.json`
    const log = createFakeLog()
    await writeFile(file, text)
    assert.equal(await readState(file, log), undefined)
    assert.equal(log.lines.length, 1)
    assert.match(log.lines[0] ?? '', /^warn/)
  })
}

test('a state of another version is returned, because the plan discards it', async (t) => {
  const file = `${await directoryOf(t)}/state.json`
  await writeFile(file, JSON.stringify({ ...stateOf(), version: 7 }))
  const state = await readState(file, createFakeLog())
  const { events } = plan(state, { self: SELF, now: 2_000, links: [], topologies: {} })
  assert.deepEqual(
    events.map(({ type }) => type),
    ['state_discarded'],
  )
})

test('a file that cannot be read is an error, so that it is not overwritten', async (t) => {
  await assert.rejects(readState(await directoryOf(t), createFakeLog()), { code: 'state_unreadable' })
})

test('a pipe or a device is refused: it may never end, and the first write would replace it', async (t) => {
  const pipe = join(await directoryOf(t), 'pipe')
  execFileSync('mkfifo', [pipe])
  for (const file of [pipe, '/dev/zero']) {
    const expected = { code: 'state_unreadable', message: new RegExp(`${file} .*a pipe or a device`) }
    await assert.rejects(readState(file, createFakeLog()), expected)
  }
})

test('a file that is too large for a state is refused, because the first write would replace it', async (t) => {
  const file = join(await directoryOf(t), 'backup.tar')
  await writeFile(file, '')
  await truncate(file, 64 * 1024 * 1024 + 1)
  const message = /backup\.tar .*too large.*67108865 bytes.*another path/
  await assert.rejects(readState(file, createFakeLog()), { code: 'state_unreadable', message })
})

test('a failed write leaves the old file, and no other file beside it', async (t) => {
  const directory = await directoryOf(t)
  await mkdir(`${directory}/state.json`)
  await assert.rejects(writeState(`${directory}/state.json`, stateOf()), { code: 'state_not_written' })
  assert.deepEqual(await readdir(directory), ['state.json'])
})

test('of many states the first and the last are written, one each second', async (t) => {
  const file = `${await directoryOf(t)}/state.json`
  const clock = createManualClock()
  const ended = new AbortController()
  t.after(() => ended.abort())
  const writer = createStateWriter(file, { signal: ended.signal, clock, log: createFakeLog() })
  for (let now = 1; now <= 100; now++) writer.offer(emptyState(SELF, now))
  await written(file, 1)
  await clock.advance(1_000)
  await written(file, 100)
})

test('flush writes the last state', async (t) => {
  const file = `${await directoryOf(t)}/state.json`
  const ended = new AbortController()
  const writer = createStateWriter(file, { signal: ended.signal, clock: createManualClock(), log: createFakeLog() })
  writer.offer(emptyState(SELF, 1))
  writer.offer(emptyState(SELF, 2))
  ended.abort()
  await writer.flush()
  assert.deepEqual(await readState(file, createFakeLog()), emptyState(SELF, 2))
})

test('a full disk causes one warning until a write succeeds again', async (t) => {
  const directory = await directoryOf(t)
  const log = createFakeLog()
  const ended = new AbortController()
  ended.abort()
  const writer = createStateWriter(`${directory}/later/state.json`, {
    signal: ended.signal,
    clock: createManualClock(),
    log,
  })
  for (let now = 1; now <= 3; now++) {
    writer.offer(emptyState(SELF, now))
    await writer.flush()
  }
  assert.equal(log.lines.length, 1)
  assert.match(log.lines[0] ?? '', /^warn state_not_written .*later\/state\.json.*ENOENT.*free space/)
  await mkdir(`${directory}/later`)
  writer.offer(emptyState(SELF, 4))
  await writer.flush()
  assert.match(log.lines.slice(1).join('\n'), /^info state_written .*$/)
  assert.deepEqual(await readdir(`${directory}/later`), ['state.json'])
})

test('an agent continues with the state of an earlier agent', async (t) => {
  const file = `${await directoryOf(t)}/state.json`
  const mesh = createFakeMesh(SELF)
  for (const expected of [
    ['formed', 'member_listed', 'member_listed', 'nodeup'],
    ['formed', 'nodeup'],
  ]) {
    const { config, loadSource } = configOf({ s: listing(() => [SELF, B]) }, { agent: { state: file } })
    const agent = createAgent(config, { log: createFakeLog(), distribution: mesh, loadSource })
    t.after(() => agent.stop())
    const seen: string[] = []
    agent.on('*', ({ type }) => void seen.push(type))
    await agent.discover()
    await agent.stop()
    assert.deepEqual(seen.sort(), expected)
  }
  const state = await readState(file, createFakeLog())
  assert.deepEqual(state?.topologies.web?.sources.s?.listed, [SELF, B])
})

async function written(file: string, at: number): Promise<void> {
  for (;;) {
    const text = await readFile(file, 'utf8').catch(() => '')
    if (text !== '' && (JSON.parse(text) as State).at === at) return
  }
}
