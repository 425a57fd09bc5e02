import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { watch, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { execSource, parseOutput } from '../../../agent/plugins/exec.ts'
import { observe } from '../../../sources/source.ts'
import { BAD_BODIES } from '../../support/loopback.ts'
import { type OpenFixture, sourceContract, type Fixture } from '../../contract/source-contract.ts'
import { missingPrograms } from '../../support/programs.ts'
import { soon, until } from '../../support/until.ts'
import { codeOf, contextOf, errorOf, nodesOf } from '../../support/observations.ts'
import { createDirectory } from '../../support/directory.ts'

const [B, C] = ['b@10.0.0.2', 'c@10.0.0.3'] as const

/** Runs a shell script as the source's command. */
function look(script: string, { timeout = 30_000, signal = new AbortController().signal } = {}) {
  return observe(execSource, { command: ['sh', '-c', script], timeout }, contextOf('exec', { signal }))
}

test('a program lists nodes by printing one name a line', async () => {
  assert.deepEqual(await look(`echo ' ${B} '; echo; echo ${C}`), {
    source: 'exec',
    at: 1_000,
    outcome: 'complete',
    members: [
      { node: B, status: 'up' },
      { node: C, status: 'up' },
    ],
  })
})

test('no output and exit code 0 mean that there is no node', async () => {
  const observation = await look('')
  const reason = 'the program prints no node'
  assert.deepEqual(observation, { source: 'exec', at: 1_000, outcome: 'complete', members: [], reason })
})

test('any other exit code is a failure with the error output of the program, whatever it printed', async () => {
  const observation = await look(`echo ${B}; printf '%s stack\n' 'no such' more >&2; exit 3`)
  assert.match(errorOf(observation).message, /code 3: no such stack$/)
})

test('a program that does not exist is a failure', async () => {
  const observation = await observe(execSource, { command: ['/no/such/program'], timeout: 1_000 }, contextOf('exec'))
  assert.equal(errorOf(observation).code, 'program_not_found')
})

test('a program that is killed is a failure', async () => {
  const observation = await look(`echo ${B}; kill -KILL $$`)
  assert.match(errorOf(observation).message, /killed by SIGKILL/)
})

test('too much output is a failure', async () => {
  assert.equal(codeOf(await look(`yes ${B} | head -c 9000000`)), 'program_output')
})

test('the arguments do not go through a shell', async () => {
  const script = 'process.exitCode = process.argv[1] === "$(id); `id` | cat" ? 0 : 1'
  const command = [process.execPath, '-e', script, '$(id); `id` | cat']
  assert.equal((await observe(execSource, { command, timeout: 30_000 }, contextOf('exec'))).outcome, 'complete')
})

test('a program that ignores SIGTERM is killed on abort, with the processes that it started', async (t) => {
  const file = join(await createDirectory(t), 'pids')
  const ended = new AbortController()
  const looked = look(`trap '' TERM; sleep 30 & echo $$ $! >${file}; wait`, { signal: ended.signal })
  const written = () => (existsSync(file) ? readFileSync(file, 'utf8') : '')
  await until('the program to start', () => written().endsWith('\n'))
  ended.abort(new Error('enough'))
  const pids = written().split(' ').map(Number)
  await until('both processes to end', () => !pids.some(isAlive))
  const observation = await looked
  assert.equal(errorOf(observation).message, 'enough')
})

test('a process that left the group of the program, and holds its pipes, delays nothing', {
  skip: missingPrograms('setsid'),
}, async (t) => {
  const file = join(await createDirectory(t), 'pid')
  const ended = new AbortController()
  const looked = look(`setsid sh -c 'echo $$ >${file}; exec sleep 60' & wait`, { signal: ended.signal })
  const written = () => (existsSync(file) ? readFileSync(file, 'utf8') : '')
  await until('the process to start', () => written().endsWith('\n'))
  const pid = Number(written())
  t.after(() => process.kill(pid))
  ended.abort(new Error('enough'))
  const observation = await soon('the end of the lookup', looked)
  assert.equal(errorOf(observation).message, 'enough')
})

test('a program that takes too long is stopped, which is a failure', async () => {
  assert.equal(codeOf(await look('sleep 10', { timeout: 50 })), 'timeout')
})

test('an aborted signal starts no program', async () => {
  assert.equal(codeOf(await look('exit 9', { signal: AbortSignal.abort(new Error('ended')) })), 'internal')
})

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
  } catch {
    return false
  }
  // A process that has ended, but whose exit code was not read yet, does not count as running.
  return !/^\d+ \(.*\) Z/.test(readStat(pid))
}

function readStat(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/stat`, 'utf8')
  } catch {
    return '0 (gone) Z'
  }
}

const table: [what: string, text: string, expected: unknown][] = [
  ['JSON names', `["${B}","${C}"]`, [B, C]],
  ['JSON members', `[{"node":"${B}","status":"leaving","id":"7"}]`, [B]],
  ['JSON members without a status', `[{"node":"${B}"}]`, [B]],
  ['an object with members', `{"members":["${B}"],"revision":1}`, [B]],
  ['an empty JSON list', ' [] ', []],
  ['Windows line ends', `${B}\r\n${C}\r\n`, [B, C]],
  ['a name in quotes a line, as jq prints it without -r,', `"${B}"\n"${C}"\n`, [B, C]],
  ['an atom a line, as IO.inspect prints it,', `:"${B}"\n:"${C}"\n`, [B, C]],
  ['a list of atoms, as IO.inspect prints it,', `[:"${B}",\n :"${C}"]\n`, [B, C]],
]
for (const [what, text, expected] of table) {
  test(`${what} can be read`, () => {
    const reply = parseOutput(text)
    assert.equal(reply.outcome, 'complete')
    assert.deepEqual(nodesOf(reply), expected)
  })
}

test('JSON members keep all their fields', () => {
  const member = { node: B, status: 'leaving', id: '7', address: { host: '10.0.0.2', port: 4370 }, meta: { zone: 'a' } }
  assert.deepEqual(parseOutput(JSON.stringify([member])).members, [member])
})

test('an invalid entry makes the response partial, and the rest is kept', () => {
  for (const text of [`${B}\nwarning: one is down\n`, `["${B}", {"name":"x"}]`, `["${B}", null]`]) {
    const reply = parseOutput(text)
    assert.equal(reply.outcome, 'partial', text)
    assert.deepEqual(reply.members, [{ node: B, status: 'up' }])
  }
})

test('a member that the program prints wrongly is named with its field, and null is a field that is absent', () => {
  const cases: [unknown, RegExp][] = [
    [{ node: C, address: { host: 'h', port: 'http' } }, /"c@10\.0\.0\.3".*address\.port.*"http"/],
    [{ node: C, meta: { weight: 3 } }, /"c@10\.0\.0\.3".*meta\.weight.*3/],
    [{ node: C, status: 'down' }, /"c@10\.0\.0\.3".*status.*"down"/],
    [{ host: 'h' }, /a map with status, host.*node/],
  ]
  for (const [entry, expected] of cases) {
    const { members, reason } = parseOutput(JSON.stringify([B, entry]))
    assert.deepEqual(members, [{ node: B, status: 'up' }])
    assert.match(reason ?? '', /1 of 2 .*entry 2/)
    assert.match(reason ?? '', expected)
  }
  const printed = JSON.stringify([{ node: `:"${B}"`, id: null, address: null, meta: null }])
  assert.deepEqual(parseOutput(printed), { outcome: 'complete', members: [{ node: B, status: 'up' }] })
})

test('a list may have a byte order mark and any line endings, but must be UTF-8', async (t) => {
  const directory = await createDirectory(t)
  const file = join(directory, 'nodes.txt')
  const read = async (content: string | Buffer) => {
    await writeFile(file, content)
    return await look(`cat "${file}"`)
  }
  const text = `# Zürich\n${B}\n${C}\n`
  for (const copy of [`\ufeff${text}`, text.replaceAll('\n', '\r\n'), text.replaceAll('\n', '\r')]) {
    assert.deepEqual(nodesOf(await read(copy)), [B, C])
  }
  for (const copy of [Buffer.from(`\ufeff${B}`, 'utf16le'), Buffer.from(B, 'utf16le'), Buffer.from(text, 'latin1')]) {
    assert.match(JSON.stringify(await read(copy)), /"failed".*not UTF-8/)
  }
})

test('a name with a port is a member', () => {
  for (const text of [`${B}\n${C}:4000\n`, JSON.stringify([B, { node: `${C}:4000` }])]) {
    const { outcome, members } = parseOutput(text)
    assert.deepEqual([outcome, members.map(({ node }) => node)], ['complete', [B, `${C}:4000`]])
  }
})

for (const text of ['Error: no credentials', '{"error":"denied"}', '[', '{"members":{}}', '[1,2]', 'null']) {
  test(`meaningless output like ${text} is a failure, not an empty response`, () => {
    assert.throws(() => parseOutput(text), { code: 'bad_output' })
  })
}

/** A fixture in which the program prints this text. */
const prints =
  (text: string, more: Omit<Fixture, 'options'> = {}): OpenFixture =>
  async (t) => {
    const file = join(await createDirectory(t, { output: text }), 'output')
    return { options: { command: ['cat', file] }, ...more }
  }

/** A fixture with a program that hangs, and that reports when it has started. */
async function hanging(t: TestContext): Promise<Fixture> {
  const directory = await createDirectory(t)
  const ended = new AbortController()
  t.after(() => ended.abort())
  const changes = watch(directory, { signal: ended.signal })
  const command = ['sh', '-c', 'touch "$0"; exec sleep 10', join(directory, 'asked')]
  return { options: { command }, asked: changes.next().catch(() => undefined) }
}

sourceContract({
  name: 'exec',
  kind: 'exec',
  load: () => execSource,
  self: B,
  good: { command: ['true'], timeout: '5s', name: 'members' },
  bad: { command: 'ls -l', timeout: 'soon', name: 5 },
  lists: prints(`${C}\n${B}\n${C}\n`, { nodes: [B, C] }),
  empty: () => ({ options: { command: ['true'] } }),
  invalidEntries: {
    'a line that is not a name': prints(`${B}\nwarning: no route to ${C}\n`, { nodes: [B] }),
    'a name without host': prints(`["${B}", "c@"]`, { nodes: [B] }),
    'a member of a wrong type': prints(`["${B}", {"node":7}, null, [[]]]`, { nodes: [B] }),
    'a name with a control character': prints(`${B}\nc@10.0.0.3\x07`, { nodes: [B] }),
  },
  failing: {
    'an exit of 1': () => ({ options: { command: ['false'] }, code: 'program_failed' }),
    'a signal': () => ({ options: { command: ['sh', '-c', 'kill -KILL $$'] }, code: 'program_failed' }),
    'a program that is missing': () => ({ options: { command: ['/no/such/program'] }, code: 'program_not_found' }),
    'no end in time': () => ({ options: { command: ['sleep', '10'], timeout: '50ms' }, code: 'timeout' }),
    ...Object.fromEntries(
      Object.entries(BAD_BODIES).flatMap(([what, body]) =>
        // An empty output is a valid response: there are no nodes.
        body === '' ? [] : [[what, prints(body, { code: 'bad_output' })]],
      ),
    ),
  },
  hangs: hanging,
  floods: () => ({ options: { command: ['yes', B] }, code: 'program_output' }),
})

test('an error about the output of a program has no direction mark', () => {
  assert.throws(() => parseOutput('not\u202e one'), { message: /"not one"/ })
  assert.throws(() => parseOutput('{"a": \u202e}'), { message: /^[ -~]+$/ })
})
