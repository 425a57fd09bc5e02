import assert from 'node:assert/strict'
import { parseBoundedJson, readLines } from '../../../../agent/plugins/kubernetes/json.ts'
import { type Reflector, list, watchOnce } from '../../../../agent/plugins/kubernetes/reflector.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { RollcallError } from '../../../../core/common/error.ts'
import { isNodeName } from '../../../../core/model/node-name.ts'
import { kubernetesKinds, kubernetesOptionsSchema, readEvent, readPage } from '../../../../core/sources/kubernetes.ts'
import type { SourceContext } from '../../../../sources/source.ts'
import type { Target } from '../target.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }
const MAX_LINE_BYTES = 16_384
const namings = (['endpointslices', 'endpoints', 'pods'] as const).flatMap((resource) =>
  (['ip', 'dns', 'hostname'] as const).map((host) => ({
    options: kubernetesOptionsSchema.parse({
      resource,
      host,
      selector: 'app=web',
      notReady: host === 'dns' ? 'skip' : 'include',
    }),
    basename: 'app',
    namespace: 'default',
    family: 4 as const,
  })),
)
// The time does not move, so every sleep lasts until the stream ends.
const clock: Clock = {
  now: () => 0,
  random: () => 0.5,
  sleep: (_ms, signal) => new Promise((resolve) => signal.addEventListener('abort', () => resolve())),
}

const metadata = {
  name: 'web-1',
  namespace: 'default',
  uid: 'u1',
  resourceVersion: '10',
  labels: { 'kubernetes.io/service-name': 'web' },
}
const targetRef = { kind: 'Pod', name: 'web-0', namespace: 'default', uid: 'p1' }
const slice = {
  metadata,
  endpoints: [
    {
      addresses: ['10.0.0.1'],
      hostname: 'web-0',
      conditions: { ready: true, serving: true, terminating: false },
      targetRef,
    },
    { addresses: ['fd00::1'], conditions: { ready: false, terminating: true } },
  ],
}
const endpoints = {
  metadata,
  subsets: [{ addresses: [{ ip: '10.0.0.1', hostname: 'web-0', targetRef }], notReadyAddresses: [{ ip: '10.0.0.2' }] }],
}
const pod = {
  metadata: { ...metadata, deletionTimestamp: null },
  spec: { hostname: 'web-0', subdomain: 'web' },
  status: {
    phase: 'Running',
    podIP: '10.0.0.1',
    podIPs: [{ ip: '10.0.0.1' }],
    conditions: [{ type: 'Ready', status: 'True' }],
  },
}

function linesOf(values: readonly unknown[]): string {
  return values.map((value) => `${JSON.stringify(value)}\n`).join('')
}

/**
 * The responses of an API server: the first line is a page of a list, the rest is a watch, in chunks of any length. An invalid page or event
 * ends it with a RollcallError. The remaining members have unique names.
 */
export function kubernetesTarget(): Target {
  let found = 0
  return {
    seeds: Object.values(kubernetesKinds).flatMap(({ listKind }, index) => {
      const object = [slice, endpoints, pod][index]
      const page = { kind: listKind, metadata: { resourceVersion: '9' }, items: [object] }
      const events = ['ADDED', 'MODIFIED', 'BOOKMARK', 'DELETED'].map((type) => ({ type, object }))
      const error = { type: 'ERROR', object: { code: 410, message: 'too old' } }
      return [JSON.stringify(page), linesOf([page, ...events]), linesOf([page, error])]
    }),
    words: [
      '"terminating":true',
      '"continue":"x"',
      '"code":410',
      '\\ud800',
      '::',
      '10-0-0-1',
      '\n',
      '"items":null',
      '[',
      '{"a":',
    ],
    isJson: true,
    inputs: 5_000,

    async run(input) {
      const bytes = Buffer.from(input)
      const end = bytes.indexOf('\n')
      const page = end < 0 ? bytes : bytes.subarray(0, end)
      const text = page.toString()
      // The length of the input selects how names are made. The page's kind selects how objects are read.
      const ways = namings.filter(({ options }) => text.includes(`"${kubernetesKinds[options.resource].listKind}"`))
      const naming = ways[input.length % ways.length] ?? namings[input.length % namings.length] ?? assert.fail()
      const kind = kubernetesKinds[naming.options.resource]
      let pages = 0
      const api: Reflector['api'] = {
        // The token for a next page returns the same page again, without end.
        list: async () => {
          assert.ok(++pages <= 1_000)
          return readPage(parseBoundedJson(text), kind)
        },
        watch: async () => eventsOf(bytes.subarray(page.length)),
        close: () => undefined,
      }
      const { signal } = new AbortController()
      const context: SourceContext = { source: 'k', self: 'app@10.0.0.9', signal, now: () => 0, log, fetch }
      const reflector: Reflector = { api, naming, context, clock }
      try {
        const { objects, resourceVersion } = await list(reflector, signal)
        const cursor = { resourceVersion, confirmedAt: 0 }
        const check = () => {
          const { members } = objects.read()
          assert.ok(members.every(({ node }) => isNodeName(node)))
          assert.equal(new Set(members.map(({ node }) => node)).size, members.length)
          found += members.length
        }
        check()
        await watchOnce(reflector, { cursor, objects, confirm: check, signal })
      } catch (error) {
        if (!(error instanceof RollcallError)) throw error
        assert.match(error.code, /^(bad_answer|http_[45]\d\d|too_many|watch_ended)$/)
      }
    },

    checkReach() {
      assert.ok(found > 0)
    },
  }
}

async function* eventsOf(bytes: Buffer) {
  for await (const line of readLines(chunksOf(bytes), MAX_LINE_BYTES)) yield readEvent(parseBoundedJson(line))
}

/** Splits the bytes into chunks. The bytes themselves determine the lengths. */
async function* chunksOf(bytes: Buffer): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length;) {
    const end = at + 1 + 16 * (bytes[at] ?? 0)
    yield bytes.subarray(at, end)
    at = end
  }
}
