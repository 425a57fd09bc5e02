import assert from 'node:assert/strict'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { runCli, temporaryDirectory } from '../support/cli-process.ts'

// Every command of the config creates a file, which shows that it ran.
const DIALS =
  'distribution: { exec: { connect: [touch, dialled], disconnect: [touch, dialled], list: [touch, dialled] } }'
const ASKS = '- exec: { command: [touch, asked] }'
const SECRET = 'hunter2hunter2'

function config({ node = 'node: app@127.0.0.1', sources = ASKS, web = '', more = '' }): string {
  return `${node}\n${DIALS}\ntopologies:\n  web:\n    sources:\n      ${ASKS}\n      ${sources}\n    ${web}\n${more}\n`
}

describe('an invalid config ends a command with exit code 2 and one line, before any query or dial', () => {
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>
  before(async () => {
    directory = await temporaryDirectory()
  })
  after(() => directory.remove())

  const second = 'topologies.web.sources[1]'
  // Each case has the facts that its message must contain.
  const mistakes: [what: string, text: string, ...facts: string[]][] = [
    ['an unknown key', config({ sources: '- none', web: 'intervall: 5s' }), 'topologies.web.intervall: ', 'interval?'],
    ['a missing name of this node', config({ node: '', sources: '- none' }), 'node: ', 'ROLLCALL_NODE', 'RELEASE_NODE'],
    [
      'a bad duration',
      config({ sources: '- dns: { query: web.internal, timeout: 5 sec }' }),
      `${second}.dns.timeout: `,
      '250ms',
      '"5 sec"',
    ],
    [
      'an unset variable',
      config({ sources: '- dns: { query: "${ZONE}" }' }),
      `${second}.dns.query: `,
      'ZONE',
      'not set',
    ],
    ['an unknown source', config({ sources: '- statik: { nodes: [] }' }), `${second}.statik: `, 'static?'],
    ['two equal source ids', config({}), second, 'exec', 'name: '],
    [
      'a node name without @',
      config({ sources: '- static: { nodes: [app] }' }),
      `${second}.static.nodes[0]: `,
      'app@10.0.0.1',
      '"app"',
    ],
    [
      'a name of this node without @',
      config({ node: 'node: app', sources: '- none' }),
      'node: ',
      'app@10.0.0.1',
      '"app"',
    ],
    ['invalid YAML', `node: "app@a\nsecret: ${SECRET}`, 'line 2, column 23', 'Missing closing "quote'],
    ['an empty file', '', 'map', 'topologies'],
    ['no topologies', 'log: { level: info }', 'topologies: ', 'sources'],
  ]
  for (const [what, text, ...facts] of mistakes) {
    it(what, async () => {
      await writeFile(join(directory.path, 'mistake.yaml'), text)
      const { code, stdout, stderr } = await runCli(['once', '--config', 'mistake.yaml'], { cwd: directory.path })
      // test/agent/config/read.test.ts checks the line and column.
      assert.match(stderr, /^.*mistake\.yaml.*\n$/)
      for (const fact of facts) assert.ok(stderr.includes(fact), `"${fact}" is missing from: ${stderr}`)
      assert.ok(!stderr.includes(SECRET), stderr)
      assert.deepEqual({ code, stdout }, { code: 2, stdout: '' })
      assert.deepEqual(await readdir(directory.path), ['mistake.yaml'])
    })
  }

  it('a missing file', async () => {
    const { code, stderr } = await runCli(['look'], { cwd: directory.path })
    assert.equal(code, 2)
    assert.match(stderr, /^.*rollcall\.yaml.*rollcall init.*--config.*\n$/)
  })

  it('a registry among the sources of an agent', async () => {
    await writeFile(join(directory.path, 'mistake.yaml'), config({ sources: '- registry: {}' }))
    const { code, stderr } = await runCli(['once', '--config', 'mistake.yaml'], { cwd: directory.path })
    assert.equal(code, 2)
    assert.match(stderr, /^.*registry.*function.*register: true.*\n$/)
  })

  it('a name of this node in the environment without @', async () => {
    await writeFile(join(directory.path, 'mistake.yaml'), config({ node: '', sources: '- none' }))
    const { code, stderr } = await runCli(['plan', '--config', 'mistake.yaml'], {
      cwd: directory.path,
      env: { RELEASE_NODE: 'app' },
    })
    assert.equal(code, 2)
    assert.match(stderr, /^(?=.*"app")(?=.*app@10\.0\.0\.1).*RELEASE_NODE.*\n$/)
  })
})

describe('an invalid command line ends with exit code 2 and a message on stderr', () => {
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>
  before(async () => {
    const two = 'node: a@h\ntopologies: { web: { sources: [] }, jobs: { sources: [] } }'
    directory = await temporaryDirectory({ 'rollcall.yaml': two })
  })
  after(() => directory.remove())

  const uses: [string[], RegExp][] = [
    [[], /Usage: rollcall/],
    [['lok'], /unknown command 'lok'\n\(Did you mean look\?\)/],
    [['look', '--jsn'], /unknown option '--jsn'\n\(Did you mean --json\?\)/],
    [['look', 'web', 'jobs'], /too many arguments/],
    [['look'], /^Missing topology.*web, jobs/],
    [['look', 'wbe'], /^Unknown topology "wbe".*web, jobs/],
    [['look', 'web', '--for', '6 s'], /^--for: (?=.*250ms).*"6 s"/],
    [['look', 'web', '--for', '6'], /^--for: .*6s or 6ms/],
    [['plan', '--connected', 'a@h,b'], /"b" in --connected.*app@10\.0\.0\.1/],
    [['plan', 'web', '--state', 'state.json'], /--state .*topology web/],
    [['serve', '--port', 'http'], /--port "http".*0 to 65535/],
    [['serve', '--host', '0.0.0.0', '--port', '0'], /^(?=.*\bauth\b).*0\.0\.0\.0/],
  ]
  for (const [args, expected] of uses) {
    it(`rollcall ${args.join(' ')}`, async () => {
      const { code, stdout, stderr } = await runCli(args, { cwd: directory.path })
      assert.match(stderr, expected)
      assert.deepEqual({ code, stdout }, { code: 2, stdout: '' })
    })
  }
})

describe('a config with the wrong mode ends a command with exit code 2, before a node starts', () => {
  const withBeam = (beam: string) =>
    `node: app@127.0.0.1\ndistribution: { beam: ${beam} }\ntopologies: { web: { sources: [] } }\n`
  const member = '{ mode: member, cookie: c }'
  const ends = /distribution\.beam\.mode: .*member mode.*rollcall agent/
  const cases: [string, string, RegExp][] = [
    ['once', member, ends],
    ['leave', member, ends],
    ['agent', '{ mode: member, cookie: c, tls: { ca: ca.pem } }', /^(?=.*\bcert\b)(?=.*\bkey\b).*\bmember\b/],
    ['agent', '{ mode: member, cookie: c, name: other@h }', /distribution\.beam(?=.*\bname\b).*\bsidecar\b/],
    ['agent', '{ mode: member, cookie: c, list: [m, f] }', /distribution\.beam(?=.*\blist\b).*\bsidecar\b/],
    [
      'agent',
      '{ cookie: c, listen: 127.0.0.1 }',
      /rollcall\.yaml, line \d+, column \d+: distribution\.beam(?=.*\bmember\b).*listen/,
    ],
    [
      'agent',
      '{ cookie: c, hidden: false }',
      /rollcall\.yaml, line \d+, column \d+: distribution\.beam(?=.*\bmember\b).*hidden/,
    ],
  ]
  for (const [command, beam, expected] of cases) {
    it(`rollcall ${command} with ${beam}`, async (t) => {
      const directory = await temporaryDirectory({ 'rollcall.yaml': withBeam(beam) })
      t.after(() => directory.remove())
      const { code, stdout, stderr } = await runCli([command], { cwd: directory.path })
      assert.match(stderr, expected)
      assert.deepEqual({ code, stdout }, { code: 2, stdout: '' })
    })
  }
})
