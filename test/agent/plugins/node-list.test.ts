import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseOutput } from '../../../agent/plugins/exec.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { readNodeLines } from '../../../core/model/node-list.ts'

const [A, B, OLD] = ['app@10.0.0.1', 'app@10.0.0.2', 'app@10.0.0.9'] as const

function load(web: object, LIST = '', more = {}) {
  const raw = { topologies: { web: { sources: [], ...web } }, ...more }
  const { topologies, warnings = [] } = parseConfig(raw, { file: 'test', env: { LIST } })
  return { ...topologies.web, options: topologies.web?.sources[0]?.options, warnings }
}

const loadNodes = (nodes: unknown, variable?: string) => load({ sources: [{ static: { nodes } }] }, variable)

function printed(text: string): string[] {
  const { outcome, members } = parseOutput(text)
  return [outcome, ...members.map(({ node }) => node)]
}

const SAME: readonly string[] = [
  ...['#', '# ', '  ## ', '%', '%% '].map((mark) => `${A}\n${mark}${OLD}\n${B}`),
  `# Zoë's nodes [prod]\n\n${A} # was ${OLD}\n${B}\t% new`,
  `#${OLD}, ${OLD}\n${A}, ${B},`,
  `${A} ${B} #${OLD}`,
  `\ufeff#${OLD}\r\n${A}\u00a0\r\n\u200b\r\n${B}\r\n\r\n`,
  `${A}; ${B};`,
  `“${A}”\n'${B}'`,
  `% all\n['${A}',\n %'${OLD}',\n '${B}']`,
  `[\n  :"${A}",\n  # :"${OLD}",\n  :"${B}",\n]`,
]

for (const text of SAME) {
  test(`${JSON.stringify(text)} reads like a clean list, from a program and from a variable`, () => {
    assert.deepEqual(printed(text), ['complete', A, B])
    const { options, warnings } = loadNodes('${LIST}', text)
    assert.deepEqual([options?.nodes, warnings], [[A, B], []])
  })
}

const MARKED_LINES: readonly string[] = [
  ...['//', '// ', ';', '; ', '-- ', '- ', '  * ', '+ ', '• ', '1. ', '2)\t'].map((mark) => mark + OLD),
  `${OLD} // retired`,
  `${OLD}.`,
  `'${OLD}'.`,
  `~w(${OLD})a`,
]

for (const line of MARKED_LINES) {
  test(`the line ${JSON.stringify(line)} is refused, from a program and from a variable`, () => {
    assert.deepEqual(printed(`${A}\n${line}\n`), ['partial', A])
    assert.throws(() => loadNodes('${LIST}', `${A}\n${line}`), {
      code: 'config',
      message: /entry \d of LIST .* markup/,
    })
  })
}

test('markup that may span several lines makes the whole list an error', () => {
  for (const text of [`\`\`\`\n${A}\n\`\`\``, `${A}\n/*\n${OLD}\n*/`, `[\n  "${A}",\n  // "${OLD}"\n]`]) {
    assert.throws(() => parseOutput(text), { code: 'bad_output', message: /code fences.* comment with # or %/ })
    assert.throws(() => loadNodes('${LIST}', text), { code: 'config', message: /LIST .* markup.* # or %\.$/ })
  }
})

test('a bullet or another kind of comment does not widen a filter', () => {
  const member = { distribution: { beam: { mode: 'member', cookie: 'c', allow: '${LIST}' } } }
  for (const text of ['* app@*\n* web@*', 'app@*\n// old@*']) {
    assert.throws(() => load({}, text, member), { code: 'config', message: /allow: entry \d of LIST/ })
  }
  assert.throws(() => load({ hosts: '${LIST}' }, '* one\n* two'), { code: 'config', message: /hosts: entry 1 of LIST/ })
  assert.deepEqual(load({}, '*', member).allow, ['*'])
})

test('a list whose nodes are all commented out is empty, but an unfilled template is an error', () => {
  assert.deepEqual(printed(`# ${A}\n`), ['complete'])
  assert.deepEqual(loadNodes('${LIST}', `#${A}`).options?.nodes, [])
  for (const text of ['%NODES%', '#{nodes}']) assert.throws(() => loadNodes('${LIST}', text), { code: 'config' })
})

test('a mark inside a name, in JSON or in a command starts no comment', () => {
  for (const name of ['app@fe80::1%eth0', 'a#b@h', 'a@http://h/x', 'job@zone=a,rack=1', 'app@web.internal.']) {
    assert.deepEqual(printed(name), ['complete', name])
  }
  assert.deepEqual(printed('[{"node":"#a@h","meta":{"rack":"no #1"}}]'), ['complete', '#a@h'])
  const { options } = load({ sources: [{ exec: { command: '${LIST}' } }] }, 'list\n--all\n%s')
  assert.deepEqual(options?.command, ['list', '--all', '%s'])
})

test('an unclear line makes the response partial, is named, and adds no node by a guess', () => {
  const lines = [`${B} (retired)`, `error: ${B} is down`, `${B}, #${OLD}, c@h`, `NODES=${B}`]
  for (const line of [...lines, `-${B}`, `'${B}`, `${B}#old`, `${B},web`, `~~${B}~~`, 'app@box.']) {
    const { outcome, members, reason = '' } = parseOutput(`${A}\n${line}\n`)
    assert.equal(outcome, 'partial', line)
    assert.ok(reason.includes(line), reason)
    assert.deepEqual(
      members.map(({ node }) => node),
      [A],
    )
  }
  assert.deepEqual(printed(`[:"${A}", nil]`), ['partial', A])
})

test('a name with markup is an error, in a YAML list and in a variable', () => {
  for (const odd of [`#${OLD}`, `//${OLD}`, `*${OLD}`, `NODES=${OLD}`]) {
    assert.throws(() => loadNodes([A, odd, B]), { code: 'config', message: /nodes: entry 2/ })
    assert.throws(() => loadNodes('${LIST}', `${A},${odd},${B}`), { code: 'config', message: /entry 2 of LIST/ })
  }
})

test('a host or a pattern that is commented out is neither queried nor allowed', () => {
  const hosts = 'one # first\n# old\ntwo'
  assert.deepEqual(load({ hosts: '${LIST}' }, hosts).hosts, ['one', 'two'])
  assert.deepEqual(load({ sources: [{ epmd: { hosts: '${LIST}' } }] }, hosts).options?.hosts, ['one', 'two'])
  const member = { distribution: { beam: { mode: 'member', cookie: 'c', allow: '${LIST}' } } }
  const { allow, warnings } = load({}, '*@one\n# *@old', member)
  assert.deepEqual([allow, warnings], [['*@one'], []])
  assert.deepEqual(load({}, '# old@*', member).allow, ['# old@*'])
})

test('a comment in a variable of one line is an error, because a line break may have ended it', () => {
  assert.throws(() => loadNodes('${LIST}', `${A} # database ${B}`), { code: 'config', message: /unclear comment/ })
})

test('long runs of markup do not hang the reader', () => {
  for (const piece of [' ', ';', ' /*', '#', '.', '1', '@', '\t-']) {
    const run = piece.repeat(100_000)
    assert.notDeepEqual(readNodeLines(`${A}\n${run}x\nx #x${run}`).refused, [])
  }
})
