import assert from 'node:assert/strict'
import { isNodeName } from '../../../../core/model/node-name.ts'
import { httpOptionsSchema } from '../../../../core/sources/http.ts'
import { createHttpSource } from '../../../../sources/http.ts'
import { observe } from '../../../../sources/source.ts'
import type { Target } from '../target.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }
const common = { url: 'http://api.test/servers', query: { per_page: 2 }, id: '{id}', leaving: { status: ['stop*'] } }
const choices = [
  { host: '{net.0.ip}', items: 'data', next: { from: 'next', query: 'page' } },
  { host: '{net[type=private].ip}', items: 'zones.*.data', next: { from: 'next' } },
  { node: '{name}@{ips[=10.*]}', up: { status: 'up', tags: 'web' }, next: { last: 'pages', query: 'page' } },
  { host: '{*.ip}' },
].map((each) => httpOptionsSchema.parse({ ...common, ...each }))

const entry = {
  id: 1,
  name: 'web',
  status: 'up',
  tags: ['web'],
  ips: ['8.8.8.8', '10.0.0.1'],
  net: [{ type: 'private', ip: '10.0.0.1' }],
}

/** Answers of any JSON API: a page, or a list of pages, with a header Link. Every member is a node, and no response ends in a fault of ours. */
export function apiTarget(): Target {
  let found = 0
  return {
    seeds: [
      { data: [entry, { ...entry, status: 'stopping' }], next: 2 },
      { zones: { a: { data: [entry] }, b: { warning: 'none' } }, next: 'http://other.test/?page=2' },
      [entry, { ip: '10.0.0.2' }],
      { data: null, pages: 3 },
      [],
    ].map((page) => JSON.stringify(page)),
    words: [
      '"data"',
      '"ip"',
      '"__proto__"',
      '"length"',
      '"next"',
      'null',
      '@',
      '10.0.0.1/24',
      '\\n',
      '<x?page=3>; rel="next"',
    ],
    isJson: true,
    inputs: 400,

    async run(input) {
      let asked = 0
      const respond = async () => {
        const headers = { link: `<?page=${++asked}>; rel="${asked < 4 ? 'next' : 'prev'}"` }
        // The second half of the pages is the beginning of the input.
        return new Response(asked > 2 ? Buffer.from(input).subarray(0, input.length / 2) : Buffer.from(input), {
          headers,
        })
      }
      const context = {
        source: 'api',
        self: 'app@10.0.0.9',
        signal: new AbortController().signal,
        now: () => 0,
        log,
        fetch: respond,
      }
      for (const options of choices) {
        asked = 0
        const observation = await observe(createHttpSource(), options, context)
        assert.ok(asked <= 100)
        if (observation.outcome === 'failed') {
          assert.equal(observation.error.code, 'bad_answer', observation.error.message)
          assert.doesNotMatch(observation.error.message, /\n/)
          continue
        }
        assert.ok(observation.members.every(({ node }) => isNodeName(node)))
        if (observation.outcome === 'complete' && observation.members.length === 0)
          assert.match(observation.reason ?? '', /an empty list/)
        found += observation.members.length
      }
    },

    checkReach() {
      assert.ok(found > 0)
    },
  }
}
