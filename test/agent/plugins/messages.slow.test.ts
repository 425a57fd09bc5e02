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
import { HANG_MS } from '../../support/until.ts'

const SELF = 'app@10.0.0.1'
// If such a word is cut, the rest no longer matches.
const WORD = /^w-\d{4}-w$/
const LONG = Array.from({ length: 500 }, (_, index) => `w-${String(index).padStart(4, '0')}-w`).join(' ')
const JSON_TYPE = { 'Content-Type': 'application/json' }

let directory: string
before(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollcall-messages-'))
  await writeFile(join(directory, 'own.js'), `export default { async look() { throw new Error('${LONG}') } }`)
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' })
})
after(() => rm(directory, { recursive: true }))

async function look(source: object): Promise<Observation> {
  const raw = { topologies: { web: { sources: [source] } } }
  const { web } = parseConfig(raw, { file: join(directory, 'rollcall.yaml'), env: {} }).topologies
  const [config] = web?.sources ?? []
  assert.ok(config)
  const options = 'timeout' in config.options ? { ...config.options, timeout: HANG_MS } : config.options
  const opened = await openSource(
    { ...config, options },
    { topology: 'web', intervalMs: 5_000, self: SELF, log: createFakeLog() },
  )
  return await opened.look(new AbortController().signal)
}

function messageOf(observation: Observation): string {
  if (observation.outcome === 'failed') return observation.error.message
  return observation.reason ?? assert.fail(JSON.stringify(observation))
}

/** Checks that a message is one line of whole words, and repeats no clause. */
function assertSentence(message: string): void {
  for (const word of message.match(/w-[\w-]*/g) ?? []) assert.match(word, WORD, message)
  const clauses = message.split(/[:;.] /)
  assert.equal(new Set(clauses).size, clauses.length, message)
  assert.doesNotMatch(message, /\n|undefined|, \)/)
  assert.ok(message.length < 800, message)
}

/** A server with the same response to every request. */
async function serve(t: TestContext, status: number, body: string): Promise<string> {
  const reply = (_request: unknown, response: ServerResponse) => void response.writeHead(status, JSON_TYPE).end(body)
  return (await serveLoopback(t, reply)).url
}

describe('the message about a failure with a cause is one line of whole words', () => {
  const problem = (detail: string) =>
    JSON.stringify({ type: 'about:blank', title: 'x', status: 503, code: 'no_answer_yet', detail })
  const sources: Record<string, (url: string) => object> = {
    function: (url) => ({ function: { url } }),
    consul: (url) => ({ consul: { url, service: 'web' } }),
    rancher: (url) => ({ rancher: { url } }),
    http: (url) => ({ http: { url, host: '{ip}' } }),
    kubernetes: (server) => ({ kubernetes: { server, service: 'web', namespace: 'default' } }),
    ec2: (endpoint) => ({ ec2: { tags: {}, endpoint, region: 'eu-west-1' } }),
    cloudmap: (endpoint) => ({ cloudmap: { endpoint, region: 'eu-west-1', namespace: 'a', service: 'b' } }),
  }
  const answers: [string, number, string][] = [
    ['an error response in plain text', 500, LONG],
    ['an error response in JSON', 500, JSON.stringify({ __type: 'InternalFailure', message: LONG })],
    ['a text that is not JSON', 200, LONG],
  ]
  const ours: typeof answers = [
    [
      'an error response with a failure of rollcall',
      503,
      problem(`${LONG} returned ${LONG} instead of JSON. Check url.`),
    ],
    ['an error response that says what to check', 404, problem('No such service. Check url.')],
  ]
  for (const [kind, source] of Object.entries(sources)) {
    // Only a function has error responses in our own format.
    for (const [what, status, body] of kind === 'function' ? [...answers, ...ours] : answers) {
      it(`${kind} at ${what}`, async (t) => {
        assertSentence(messageOf(await look(source(await serve(t, status, body)))))
      })
    }
  }

  it('exec at a program that writes to stderr', async () => {
    // The text is no part of the script: rollcall hides the arguments of a program.
    const script = `echo ${Buffer.from(LONG).toString('base64')} | base64 -d >&2; exit 3`
    const message = messageOf(await look({ exec: { command: ['sh', '-c', script] } }))
    assert.match(message, /code 3: w-0000-w /)
    assertSentence(message)
  })

  it('exec at a program that prints no names', async () => {
    assertSentence(messageOf(await look({ exec: { command: ['echo', LONG] } })))
  })

  it('a custom source that throws', async () => {
    const message = messageOf(await look({ './own.js': null }))
    assertSentence(message)
    assert.ok(message.includes('./own.js'), message)
  })

  it('dns if each question fails', async () => {
    const server = 'udp://127.0.0.1:1'
    const observation = await look({ dns: { query: ['a.test', 'b.test'], server } })
    assertSentence(messageOf(observation))
  })

  it('function if its sources fail', async (t) => {
    const message = `Timed out querying ${LONG.slice(0, 98)}. Check that it is reachable.`
    const failed = { outcome: 'failed', ageMs: 9_000, error: { code: 'dns_timeout', message } }
    const members = { members: [{ node: SELF, status: 'up' }], topology: 'web', revision: 'r', ageMs: 9_000 }
    const sources = [
      { source: 'one', ...failed },
      { source: 'two', ...failed },
    ]
    const url = await serve(t, 200, JSON.stringify({ ...members, outcome: 'failed', stale: true, sources }))
    const observed = messageOf(await look({ function: { url } }))
    assert.match(observed, /one failed \(dns_timeout, Timed out querying w-0000-w [^.]*\), two failed/)
    assert.doesNotMatch(observed, /reachable/)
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

  it('is quoted without its advice', () => {
    assert.equal(
      factOf('Cannot reach udp://[::1]:53 for a.test. Check that it is up.'),
      'Cannot reach udp://[::1]:53 for a.test',
    )
    assert.equal(factOf('Invalid name "a. b" in the list. Check it.'), 'Invalid name "a. b" in the list')
    assert.equal(factOf('no sentence of ours: at all'), 'no sentence of ours: at all')
  })

  it('stays a whole sentence beside others', () => {
    const messages = ['b@vm has a short name', 'Cannot reach c. Check it.', 'no instance of d']
    assert.equal(joinMessages(messages), 'b@vm has a short name. Cannot reach c. Check it. no instance of d')
  })
})
