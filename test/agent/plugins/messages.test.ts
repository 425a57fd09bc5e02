import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { showTerm } from '../../../beam/rpc.ts'
import { openSource } from '../../../agent/plugins/open.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { excerpt, factOf, joinMessages, shorten } from '../../../core/common/excerpt.ts'
import type { Observation } from '../../../core/model/member.ts'
import { serveLoopback } from '../../support/loopback.ts'
import { createFakeLog } from '../../support/fakes.ts'

const SELF = 'app@10.0.0.1'
// If such a word is cut, the rest no longer matches.
const WORD = /^w-\d{4}-w$/
const LONG = Array.from({ length: 500 }, (_, index) => `w-${String(index).padStart(4, '0')}-w`).join(' ')
const JSON_TYPE = { 'Content-Type': 'application/json' }

let folder: string
before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'rollcall-messages-'))
  await writeFile(join(folder, 'own.js'), `export default { async look() { throw new Error('${LONG}') } }`)
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' })
})
after(() => rm(folder, { recursive: true }))

async function look(source: object): Promise<Observation> {
  const raw = { topologies: { web: { sources: [source] } } }
  const { web } = parseConfig(raw, { file: join(folder, 'rollcall.yaml'), env: {} }).topologies
  const [config] = web?.sources ?? []
  assert.ok(config)
  const opened = await openSource(config, { topology: 'web', intervalMs: 5_000, self: SELF, log: createFakeLog() })
  return await opened.look(new AbortController().signal)
}

function messageOf(observation: Observation): string {
  if (observation.outcome === 'failed') return observation.error.message
  return observation.reason ?? assert.fail(JSON.stringify(observation))
}

/** Checks that a message has whole words, one part, one hint and one line. */
function assertSentence(message: string): void {
  for (const word of message.match(/w-[\w-]*/g) ?? []) assert.match(word, WORD, message)
  assert.equal(message.match(/\[[a-z0-9]+\] /g)?.length, 1, message)
  const clauses = message.split(/: |; /)
  assert.equal(new Set(clauses).size, clauses.length, message)
  assert.doesNotMatch(message, /\n|undefined|, \)/)
  assert.ok(message.length < 800, message)
}

/** A server with the same answer to every request. */
async function serve(t: TestContext, status: number, body: string): Promise<string> {
  const answer = (_request: unknown, response: ServerResponse) => void response.writeHead(status, JSON_TYPE).end(body)
  return (await serveLoopback(t, answer)).url
}

describe('the message about a failure with a cause is one sentence of whole words', () => {
  const problem = (detail: string) =>
    JSON.stringify({ type: 'about:blank', title: 'x', status: 503, code: 'no_answer_yet', detail })
  const sources: Record<string, (url: string) => object> = {
    function: (url) => ({ function: { url } }),
    consul: (url) => ({ consul: { url, service: 'web' } }),
    rancher: (url) => ({ rancher: { url } }),
    http: (url) => ({ http: { url, host: '{ip}' } }),
    kubernetes: (server) => ({ kubernetes: { server, service: 'web', namespace: 'default' } }),
    ec2: (endpoint) => ({ ec2: { endpoint, region: 'eu-west-1' } }),
    cloudmap: (endpoint) => ({ cloudmap: { endpoint, region: 'eu-west-1', namespace: 'a', service: 'b' } }),
  }
  const answers: [string, number, string][] = [
    ['a refusal in plain text', 500, LONG],
    ['a refusal in JSON', 500, JSON.stringify({ __type: 'InternalFailure', message: LONG })],
    ['a text that is no JSON', 200, LONG],
  ]
  const ours: typeof answers = [
    [
      'a refusal with a failure of rollcall',
      503,
      problem(`[consul] expected JSON from ${LONG}, got ${LONG}: check url`),
    ],
    ['a refusal that says what to check', 404, problem('[consul] expected a service, got none: check url')],
  ]
  for (const [kind, source] of Object.entries(sources)) {
    // Only a function has error answers in our own format.
    for (const [what, status, body] of kind === 'function' ? [...answers, ...ours] : answers) {
      it(`${kind} at ${what}`, async (t) => {
        assertSentence(messageOf(await look(source(await serve(t, status, body)))))
      })
    }
  }

  it('exec at a program that complains', async () => {
    // The text is no part of the script: rollcall hides the arguments of a program.
    const script = `echo ${Buffer.from(LONG).toString('base64')} | base64 -d >&2; exit 3`
    const message = messageOf(await look({ exec: { command: ['sh', '-c', script] } }))
    assert.match(message, /got 3: w-0000-w /)
    assertSentence(message)
  })

  it('exec at a program that prints no names', async () => {
    assertSentence(messageOf(await look({ exec: { command: ['echo', LONG] } })))
  })

  it('a custom source that throws', async () => {
    const message = messageOf(await look({ './own.js': null }))
    assertSentence(message.replace('[./own.js]', '[own]'))
  })

  it('dns if each question fails', async () => {
    const server = 'udp://127.0.0.1:1'
    const observation = await look({ dns: { query: ['a.test', 'b.test'], server } })
    assertSentence(messageOf(observation))
  })

  it('function if its sources fail', async (t) => {
    const message = `[dns] expected an answer from ${LONG.slice(0, 98)}, got none: is it reachable from here?`
    const failed = { outcome: 'failed', ageMs: 9_000, error: { code: 'dns_timeout', message } }
    const members = { members: [{ node: SELF, status: 'up' }], topology: 'web', revision: 'r', ageMs: 9_000 }
    const sources = [
      { source: 'one', ...failed },
      { source: 'two', ...failed },
    ]
    const url = await serve(t, 200, JSON.stringify({ ...members, outcome: 'failed', stale: true, sources }))
    const told = messageOf(await look({ function: { url } }))
    assert.match(told, /one is failed \(dns_timeout, expected an answer from w-0000-w .*, got none\), two is failed/)
    assert.equal(told.match(/\[/g)?.length, 1, told)
  })
})

describe('a text from outside in a message', () => {
  it('is cut between words, and never inside an address', () => {
    assert.equal(shorten('from 10.0.0.12 to 10.0.0.13', 20), 'from 10.0.0.12 to…')
    assert.equal(shorten('from 10.0.0.12 to 10.0.0.13', 14), 'from 10.0.0.12…')
    assert.equal(shorten('from here', 9), 'from here')
    assert.equal(shorten('x'.repeat(500), 80), '(500 characters)')
    assert.equal(
      excerpt({ [LONG]: 1 })
        .match(/w-[\w-]*/g)
        ?.every((word) => WORD.test(word)),
      true,
    )
  })

  it('that is an Erlang term has only as many elements as a sentence can have', () => {
    assert.match(showTerm(Array.from({ length: 30 }, (_, index) => index + 300)), /^\[300,.*,319,…\]$/)
  })

  it('is quoted without its part and its advice', () => {
    assert.equal(
      factOf('[dns] expected A a.test from udp://[::1]:53, got none: is it up?'),
      'expected A a.test from udp://[::1]:53, got none',
    )
    assert.equal(factOf('no sentence of ours: at all'), 'no sentence of ours: at all')
  })

  it('reads whole beside others, with the part once where they share it', () => {
    const kind = 'the node calls itself b@vm: a short name; set RELEASE_DISTRIBUTION=name'
    const messages = [
      `[x] ${kind}`,
      `[x] ${kind}`,
      '[y] expected c, got d: check it',
      '[x] expected e, got f: check it',
    ]
    const expected = `[x] ${kind}; ${kind}; [y] expected c, got d: check it; [x] expected e, got f: check it`
    assert.equal(joinMessages(messages), expected)
  })
})
