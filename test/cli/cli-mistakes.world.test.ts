import assert from 'node:assert/strict'
import { readdir } from 'node:fs/promises'
import { describe, it } from 'node:test'
import { type CliOptions, runCli } from '../support/cli-process.ts'
import { directoryWith } from './set-up.ts'

// Every command of the config creates a file, which shows that it ran.
const DIALS =
  'distribution: { exec: { connect: [touch, dialled], disconnect: [touch, dialled], list: [touch, dialled] } }'
const ASKS = '- exec: { command: [touch, asked] }'
const SECRET = 'hunter2hunter2'

function config({ node = 'node: app@127.0.0.1', sources = '- none', web = '' }): string {
  return `${node}\n${DIALS}\ntopologies:\n  web:\n    sources:\n      ${ASKS}\n      ${sources}\n    ${web}\n`
}

/** Runs a command that must exit with 2 and print nothing on stdout. Returns its stderr. */
async function refusalOf(args: string[], options: CliOptions): Promise<string> {
  const { code, stdout, stderr } = await runCli(args, options)
  assert.deepEqual({ code, stdout }, { code: 2, stdout: '' }, stderr)
  return stderr
}

// test/core/config/ and test/agent/config/ have the messages. These cases cover each stage at which a command can find a mistake.
describe('an invalid config ends a command with exit code 2 and one line, before any query or dial', () => {
  // Each case has the facts that its message must contain.
  const mistakes: [what: string, text: string, ...facts: string[]][] = [
    ['invalid YAML', `node: "app@a\nsecret: ${SECRET}`, 'line 2, column 23', 'Missing closing "quote'],
    ['an empty file', '', 'map', 'topologies'],
    ['an unset variable', config({ sources: '- dns: { query: "${ZONE}" }' }), 'sources[1].dns.query: ', 'ZONE'],
    ['an unknown key', config({ web: 'intervall: 5s' }), 'topologies.web.intervall: ', 'interval?'],
    ['two equal source ids', config({ sources: ASKS }), 'topologies.web.sources[1]', 'exec', 'name: '],
    ['a name of this node without @', config({ node: 'node: app' }), 'node: ', 'app@10.0.0.1', '"app"'],
    ['a missing name of this node', config({ node: '' }), 'node: ', 'ROLLCALL_NODE', 'RELEASE_NODE'],
  ]
  for (const [what, text, ...facts] of mistakes) {
    it(what, async (t) => {
      const cwd = await directoryWith(t, { 'mistake.yaml': text })
      const stderr = await refusalOf(['once', '--config', 'mistake.yaml'], { cwd })
      assert.match(stderr, /^.*mistake\.yaml.*\n$/)
      for (const fact of facts) assert.ok(stderr.includes(fact), `"${fact}" is missing from: ${stderr}`)
      assert.ok(!stderr.includes(SECRET), stderr)
      assert.deepEqual(await readdir(cwd), ['mistake.yaml'])
    })
  }

  it('a missing file', async (t) => {
    const stderr = await refusalOf(['look'], { cwd: await directoryWith(t) })
    assert.match(stderr, /^.*rollcall\.yaml.*rollcall init.*--config.*\n$/)
  })

  it('a registry among the sources of an agent', async (t) => {
    const cwd = await directoryWith(t, { 'rollcall.yaml': config({ sources: '- registry: {}' }) })
    assert.match(await refusalOf(['once'], { cwd }), /^.*registry.*function.*register: true.*\n$/)
  })

  it('a name of this node in the environment without @', async (t) => {
    const cwd = await directoryWith(t, { 'rollcall.yaml': config({ node: '' }) })
    const stderr = await refusalOf(['plan'], { cwd, env: { RELEASE_NODE: 'app' } })
    assert.match(stderr, /^(?=.*"app")(?=.*app@10\.0\.0\.1).*RELEASE_NODE.*\n$/)
  })
})

describe('an invalid command line ends with exit code 2 and a message on stderr', () => {
  const files = { 'rollcall.yaml': 'node: a@h\ntopologies: { web: { sources: [] }, jobs: { sources: [] } }' }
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
    [['serve', '--host', '0.0.0.0', '--port', '0'], /needs auth.*rollcall token/],
    [['token', '--verbs', 'write'], /verbs\[0\]: (?=.*"write").*read, plan or register/],
    [['agent'], /\.yaml: distribution: missing section.*mode: controller/],
  ]
  for (const [args, expected] of uses) {
    it(`rollcall ${args.join(' ')}`, async (t) => {
      assert.match(await refusalOf(args, { cwd: await directoryWith(t, files) }), expected)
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
    ['agent', '{ cookie: c, listen: 127.0.0.1 }', /line \d+, column \d+: distribution\.beam(?=.*\bmember\b).*listen/],
    ['agent', '{ cookie: c, hidden: false }', /line \d+, column \d+: distribution\.beam(?=.*\bmember\b).*hidden/],
  ]
  for (const [command, beam, expected] of cases) {
    it(`rollcall ${command} with ${beam}`, async (t) => {
      const cwd = await directoryWith(t, { 'rollcall.yaml': withBeam(beam) })
      assert.match(await refusalOf([command], { cwd }), expected)
    })
  }
})
