import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { copyFile, readFile, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, type TestContext, test } from 'node:test'
import { rootCertificates } from 'node:tls'
import { gzipSync } from 'node:zlib'
import { systemClock } from '../../../../runtime/clock.ts'
import {
  findNamespace,
  findTarget,
  type InClusterConfig,
} from '../../../../agent/plugins/kubernetes/in-cluster-config.ts'
import { openSource } from '../../../../agent/plugins/open.ts'
import { createKubernetesSource } from '../../../../agent/plugins/kubernetes/source.ts'
import type { Observation } from '../../../../core/model/member.ts'
import { plan } from '../../../../core/plan/plan.ts'
import { defaultPolicy } from '../../../../core/model/policy.ts'
import { kubernetesOptionsSchema } from '../../../../core/sources/kubernetes.ts'
import type { State } from '../../../../core/plan/state.ts'
import { observe } from '../../../../sources/source.ts'
import { flooding, nowhere as closedPort, responds } from '../../../support/loopback.ts'
import { setVariable } from '../../../support/environment.ts'
import { badBodies, sourceContract } from '../../../contract/source-contract.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { createManualClock, type ManualClock } from '../../../support/manual-clock.ts'
import {
  type ApiObject,
  type Fault,
  type KubernetesServerOptions,
  refuse,
  startKubernetesServer,
} from '../../../support/kubernetes-server.ts'
import { certificateFiles, withoutTls } from '../../../support/tls-servers.ts'
import { settledHeap } from '../../../support/settled-heap.ts'
import { contextOf, errorOf, partialReasonOf } from '../../../support/observations.ts'
import { createDirectory } from '../../../support/directory.ts'
import { soon } from '../../../support/until.ts'

const SELF = 'app@10.0.0.1'
const INTERVAL_MS = 5_000
// The deadline of a page and of the beginning of a watch.
const DEADLINE_MS = 15_000
// The longest pause. What lasts longer is a deadline too.
const MAX_PAUSE_MS = 30_000
const nowhere: InClusterConfig = { env: {}, serviceAccount: '/nonexistent' }

/** A slice whose endpoints are 10.0.0.x, with these last numbers. */
function slice(name: string, hosts: readonly number[], conditions: object = { ready: true }): ApiObject {
  return {
    metadata: { name, namespace: 'web', labels: { 'kubernetes.io/service-name': 'app' } },
    addressType: 'IPv4',
    endpoints: hosts.map((host) => endpointOf(host, `${host}`, conditions)),
  }
}

function endpointOf(host: number, pod: string, conditions: object = { ready: true }): object {
  const targetRef = { kind: 'Pod', namespace: 'web', name: `app-${pod}`, uid: `uid-${pod}` }
  return { addresses: [`10.0.${host >> 8}.${host & 255}`], conditions, targetRef }
}

/** An observation as one line: the outcome, then the last numbers of the hosts or the error code. */
function outline(observation: Observation): string {
  const details =
    observation.outcome === 'failed'
      ? [observation.error.code]
      : observation.members.map(
          ({ node, status }) => `${node.replace(/^app@10\.0\.0\./, '')}${status === 'up' ? '' : ' leaving'}`,
        )
  return [observation.outcome, ...details].join(' ')
}

interface SetUp {
  readonly server?: KubernetesServerOptions
  readonly options?: Record<string, unknown>
  readonly inCluster?: InClusterConfig
  readonly random?: () => number
}

/** A server with two nodes in one slice, and a source that uses it. Both have the test's clock. */
async function setUp(t: TestContext, { server: wanted, options, inCluster = nowhere, random }: SetUp = {}) {
  const clock = createManualClock(random && { random })
  const server = await startKubernetesServer({ clock, ...wanted })
  t.after(() => server.close())
  if ((wanted?.resource ?? 'endpointslices') === 'endpointslices') server.put(slice('app-a', [1, 2]))
  const wall = { offsetMs: 0 }
  const pauses = createPauses(clock)
  const source = createKubernetesSource({ clock: pauses.clock, inCluster })
  const ended = new AbortController()
  t.after(() => ended.abort())
  const log = createFakeLog()
  const given = kubernetesOptionsSchema.parse({ service: 'app', namespace: 'web', server: server.url, ...options })
  const context = contextOf('kubernetes', {
    self: SELF,
    signal: ended.signal,
    now: () => clock.now() + wall.offsetMs,
    intervalMs: INTERVAL_MS,
    log,
  })
  const stream = () => source.watch?.(given, context) ?? assert.fail()
  return {
    server,
    clock,
    wall,
    pass: () => pauses.pass(),
    ended,
    log,
    context,
    look: () => observe(source, given, context),
    stream,
    watch: () => listen(stream()),
  }
}

/** Like {@link setUp}, with a watch that has given its first list and is open. */
async function setUpWatch(t: TestContext) {
  const subject = await setUp(t)
  const watching = subject.watch()
  const listed = await watching.waitFor('complete 1 2')
  await subject.server.requests(2)
  return { ...subject, ...watching, listed }
}

/** A clock that separates the source's pauses from its deadlines, so that a test can let only a pause end. */
function createPauses(clock: ManualClock) {
  const begun: number[] = []
  let changed = Promise.withResolvers<void>()
  return {
    clock: {
      ...clock,
      sleep(ms: number, signal: AbortSignal) {
        const slept = clock.sleep(ms, signal)
        if (ms > 0 && ms <= MAX_PAUSE_MS && ms !== DEADLINE_MS) begun.push(ms)
        changed.resolve()
        return slept
      },
    },
    /** Waits until the source pauses, and ends the pause. Returns its length in ms. */
    async pass(): Promise<number> {
      for (;;) {
        const ms = begun.shift()
        if (ms !== undefined) {
          await clock.advance(ms)
          return ms
        }
        await changed.promise
        changed = Promise.withResolvers()
      }
    },
  }
}

/** Reads a stream. A test can wait for its observations. */
function listen(stream: AsyncIterable<Observation>) {
  const observed: Observation[] = []
  let changed = Promise.withResolvers<void>()
  let from = 0
  const done = (async () => {
    for await (const observation of stream) {
      observed.push(observation)
      changed.resolve()
    }
    changed.resolve()
  })()
  /** The next observation with this outline. Earlier ones are skipped, later ones are for the next call. */
  async function waitFor(line: string | RegExp): Promise<Observation> {
    for (;;) {
      for (const observation of observed.slice(from)) {
        from++
        const details = outline(observation)
        if (typeof line === 'string' ? details === line : line.test(details)) return observation
      }
      await changed.promise
      changed = Promise.withResolvers()
    }
  }

  return { observed, done, waitFor, forget: () => void (from = observed.length = 0) }
}

/** A server that answers no packet: its process stands still, and its queue of connections is full. */
async function unresponsiveServer(t: TestContext): Promise<string> {
  const program = `require('net').createServer().listen({ host: '127.0.0.1', port: 0, backlog: 1 }, function () { console.log(this.address().port) })`
  const child = spawn(process.execPath, ['-e', program], { stdio: ['ignore', 'pipe', 'inherit'] })
  t.after(() => child.kill('SIGKILL'))
  const [line] = (await once(child.stdout, 'data')) as [Buffer]
  const port = Number(line.toString())
  child.kill('SIGSTOP')
  // The queue has one place more than its backlog.
  for (let count = 0; count < 2; count++) {
    const socket = connect(port, '127.0.0.1')
    t.after(() => socket.destroy())
    await once(socket, 'connect')
  }
  return `http://127.0.0.1:${port}`
}

const JSON_TYPE = { 'Content-Type': 'application/json' }
const responding = (body: string | Uint8Array, headers = {}) => responds(body, 200, { ...JSON_TYPE, ...headers })
const refusing =
  (status: number, message = 'no', headers: Record<string, string> = {}): Fault =>
  (_request, response) =>
    refuse(response, status, message, headers)
const silence: Fault = () => undefined
const endless: Fault = (request, response) => {
  response.setHeader('Content-Type', 'application/json')
  flooding('"')(request, response)
}

const limits = { timeout: 120_000 }

const listOf = (...items: unknown[]) =>
  JSON.stringify({ kind: 'EndpointSliceList', metadata: { resourceVersion: '1001' }, items })

/** A fixture with a server that starts with `fault`, or that has these slices. */
const fixture =
  ({ slices = [], fault, ...rest }: { slices?: ApiObject[]; fault?: Fault; nodes?: string[]; code?: string }) =>
  async (t: TestContext) => {
    const server = await startKubernetesServer()
    t.after(() => server.close())
    for (const each of slices) server.put(each)
    if (fault !== undefined) server.fault(fault)
    return { options: { service: 'app', namespace: 'web', server: server.url }, asked: server.requests(1), ...rest }
  }

const secrets = mkdtempSync(join(tmpdir(), 'rollcall-secrets-'))
const tokenFile = join(secrets, 'token')
writeFileSync(tokenFile, 'secret')
after(() => rm(secrets, { recursive: true }))

sourceContract({
  name: 'kubernetes',
  kind: 'kubernetes',
  load: (clock = systemClock) => createKubernetesSource({ clock }),
  http: { key: 'server', options: { service: 'app', namespace: 'web', tokenFile } },
  methods: ['look', 'watch'],
  self: SELF,
  good: { service: 'app', namespace: 'web', server: 'https://10.0.0.1:6443', tokenFile: '/token', caFile: '/ca' },
  bad: {
    resource: 'nodes',
    selector: '',
    service: 'App',
    namespace: 'kube/system',
    basename: '',
    host: 'name',
    notReady: true,
    clusterDomain: '',
    server: '10.0.0.1',
    tokenFile: 5,
    caFile: '',
    watch: 'no',
  },
  lists: fixture({
    slices: [slice('app-a', [1, 2]), slice('app-b', [2, 3])],
    nodes: [SELF, 'app@10.0.0.2', 'app@10.0.0.3'],
  }),
  empty: fixture({}),
  invalidEntries: {
    'an endpoint without an address': fixture({
      slices: [slice('app-a', [1]), { ...slice('app-b', []), endpoints: [{ addresses: [] }] }],
      nodes: [SELF],
    }),
    'an address with a NUL byte': fixture({
      slices: [slice('app-a', [1]), { ...slice('app-b', []), endpoints: [{ addresses: ['10.0.0.2\0'] }] }],
      nodes: [SELF],
    }),
    'a slice of another shape': fixture({
      slices: [slice('app-a', [1]), { ...slice('app-b', []), endpoints: 5 }],
      nodes: [SELF],
    }),
    'an object without a name': fixture({
      fault: responding(listOf(slice('app-a', [1]), { endpoints: [] })),
      nodes: [SELF],
    }),
    'two pods under one name': fixture({
      slices: [slice('app-a', [1]), { ...slice('app-b', []), endpoints: [endpointOf(1, 'another')] }],
      nodes: [SELF],
    }),
  },
  failing: {
    ...badBodies((body) => fixture({ fault: responding(body), code: 'bad_answer' })),
    'a 403': fixture({ fault: refusing(403), code: 'http_403' }),
    'a 500': fixture({ fault: refusing(500), code: 'http_500' }),
    'a closed port': async () => ({
      options: { service: 'app', namespace: 'web', server: await closedPort() },
      code: 'unreachable',
    }),
    'a directory without a token': () => ({
      options: { service: 'app', namespace: 'web', server: 'https://127.0.0.1:1' },
      code: 'token_unreadable',
    }),
  },
  hangs: fixture({ fault: silence }),
  floods: fixture({ fault: endless, code: 'bad_answer' }),
})

describe('a lookup', limits, () => {
  test('lists the endpoints of the service, with the time of the query', async (t) => {
    const { look, server, clock } = await setUp(t)
    assert.deepEqual(await look(), {
      source: 'kubernetes',
      at: clock.now(),
      outcome: 'complete',
      members: [
        { node: 'app@10.0.0.1', status: 'up', id: 'uid-1' },
        { node: 'app@10.0.0.2', status: 'up', id: 'uid-2' },
      ],
    })
    const query = { labelSelector: 'kubernetes.io/service-name=app', limit: '100' }
    assert.deepEqual(server.asked, [{ verb: 'list', path: server.collection, query, token: undefined }])
  })

  test('asks the API server directly, also with a proxy in the environment', async (t) => {
    const { server, context } = await setUp(t)
    setVariable(t, 'HTTP_PROXY', 'http://127.0.0.1:1')
    // This address of the machine is no loopback address, which would need no proxy anyway.
    const url = server.url.replace('127.0.0.1', '0.0.0.0')
    const options = kubernetesOptionsSchema.parse({ service: 'app', namespace: 'web', server: url })
    assert.equal(
      outline(await observe(createKubernetesSource({ inCluster: nowhere }), options, context)),
      'complete 1 2',
    )
  })

  test('reads the cache of the API server with watch: false', async (t) => {
    const { look, server } = await setUp(t, { options: { watch: false } })
    assert.equal(outline(await look()), 'complete 1 2')
    assert.equal(server.asked[0]?.query.resourceVersion, '0')
  })

  test('reads a long list page by page', async (t) => {
    const { look, server } = await setUp(t)
    for (let index = 0; index < 250; index++) server.put(slice(`app-${index}`, [3]))
    assert.equal(outline(await look()), 'complete 1 2 3')
    assert.deepEqual(
      server.asked.map(({ query }) => [query.limit, query.continue !== undefined]),
      [
        ['100', false],
        ['100', true],
        ['100', true],
      ],
    )
  })

  test('asks for the list in one piece if it expires between two pages', async (t) => {
    const { look, server } = await setUp(t)
    for (let index = 0; index < 150; index++) server.put(slice(`app-${index}`, [3]))
    const page = server.requests(1)
    const looked = look()
    await page
    server.compact()
    assert.equal(outline(await looked), 'complete 1 2 3')
    assert.deepEqual(
      server.asked.map(({ query }) => [query.limit, query.continue !== undefined]),
      [
        ['100', false],
        ['100', true],
        [undefined, false],
      ],
    )
  })

  test('accepts a compressed list, and no compressed watch', async (t) => {
    const { look, watch, server } = await setUp(t)
    const encodings: unknown[] = []
    const compressed: Fault = (request, response) => {
      encodings.push(request.headers['accept-encoding'])
      response.writeHead(200, { 'Content-Type': 'application/json', 'Content-Encoding': 'gzip' })
      response.end(gzipSync(listOf(slice('app-a', [5]))))
    }
    server.fault(compressed)
    assert.equal(outline(await look()), 'complete 5')
    server.fault(compressed, (request, response) => {
      encodings.push(request.headers['accept-encoding'])
      refuse(response, 500, 'no')
    })
    await watch().waitFor('failed http_500')
    assert.deepEqual(encodings, ['gzip', 'gzip', undefined])
  })

  test('fails if a compressed list is cut, or larger than allowed once it is inflated', async (t) => {
    const { look, server } = await setUp(t)
    const gzip = { 'Content-Encoding': 'gzip' }
    server.fault(responding(gzipSync(listOf(slice('app-a', [5]))).subarray(0, 60), gzip))
    assert.match(errorOf(await look()).message, /Z_BUF_ERROR/)
    server.fault(responding(gzipSync(Buffer.alloc(33 * 1024 * 1024)), gzip))
    assert.equal(errorOf(await look()).code, 'bad_answer')
  })

  test('gives up a list without a last page', async (t) => {
    const { look, server } = await setUp(t)
    const metadata = { resourceVersion: '1', continue: 'again' }
    const page = JSON.stringify({ kind: 'EndpointSliceList', metadata, items: [] })
    server.fault(...Array.from({ length: 600 }, () => responding(page)))
    assert.equal(errorOf(await look()).code, 'bad_answer')
    assert.equal(server.asked.length, 500)
  })

  test('accepts 50,000 endpoints and no more', async (t) => {
    const { look, server } = await setUp(t)
    server.delete('app-a')
    for (let part = 0; part < 50; part++) {
      const hosts = Array.from({ length: 1_000 }, (_, index) => part * 1_000 + index)
      server.put(slice(`app-${part}`, hosts))
    }
    assert.equal((await look()).members?.length, 50_000)
    server.put(slice('app-50', [50_000]))
    assert.equal(errorOf(await look()).code, 'too_many')
  })

  test('lists Endpoints by the name of the service', async (t) => {
    const given = { server: { resource: 'endpoints' }, options: { resource: 'endpoints' } } as const
    const { look, server, log } = await setUp(t, given)
    server.put({ metadata: { name: 'other' }, subsets: [{ addresses: [{ ip: '10.0.0.9' }] }] })
    server.put({
      metadata: { name: 'app' },
      subsets: [{ addresses: [{ ip: '10.0.0.1' }], notReadyAddresses: [{ ip: '10.0.0.2' }] }],
    })
    assert.equal(outline(await look()), 'complete 1 2')
    assert.deepEqual(server.asked[0]?.query, { fieldSelector: 'metadata.name=app', limit: '100' })
    await look()
    // Once, not at each lookup.
    assert.deepEqual(log.lines.length, 1)
    assert.match(log.lines.join(), /^warn leaving_hidden .* use resource: endpointslices$/)
  })

  test('lists Pods by their labels', async (t) => {
    const options = { resource: 'pods', service: undefined, selector: 'app=web' }
    const { look, server } = await setUp(t, { server: { resource: 'pods' }, options })
    const podOf = (name: string, app: string) => ({
      metadata: { name, labels: { app } },
      status: { podIP: '10.0.0.2' },
    })
    server.put(podOf('a', 'web'))
    server.put(podOf('b', 'db'))
    assert.equal(outline(await look()), 'complete 2')
    assert.equal(server.asked[0]?.path, '/api/v1/namespaces/web/pods')
  })

  test('fails with timeout if the server does not respond', async (t) => {
    const { look, server, clock } = await setUp(t)
    server.fault(silence)
    const looked = look()
    await server.requests(1)
    await clock.advance(15_000)
    assert.equal(errorOf(await looked).code, 'timeout')
  })

  test('fails with unreachable if no server listens', async (t) => {
    const { look, server } = await setUp(t)
    server.fault((request) => void request.socket.destroy())
    const { code, message } = errorOf(await look())
    assert.equal(code, 'unreachable')
    assert.match(message, /http.+ECONNRESET.*Check server/)
  })

  test('fails soon if packets get lost on the way, so that the end of an outage is noticed', async (t) => {
    const { look } = await setUp(t, { options: { server: await unresponsiveServer(t) } })
    // The limit for connecting ends the lookup with ETIMEDOUT. The limit of the whole lookup has the code `timeout`.
    assert.match(errorOf(await look()).message, /ETIMEDOUT/)
  })

  test('ends with its signal, and leaves nothing open', async (t) => {
    const { look, server, ended, clock } = await setUp(t)
    server.fault(silence)
    const looked = look()
    await server.requests(1)
    ended.abort(new Error('enough'))
    assert.equal(errorOf(await looked).message, 'enough')
    assert.equal(clock.sleeping(), 0)
  })
})

describe('an error response', limits, () => {
  const cases: [number, string, RegExp][] = [
    [400, 'http_400', /Check selector/],
    [401, 'http_401', /Check tokenFile/],
    [403, 'http_403', /Role lacks the verb list on endpointslices\.discovery\.k8s\.io in namespace web/],
    [404, 'http_404', /no \/apis\/discovery\.k8s\.io\/v1/],
    [429, 'http_429', /Raise interval/],
    [500, 'http_500', /will retry/],
    [503, 'http_503', /will retry/],
    [302, 'http_302', /Check url/],
  ]
  for (const [status, code, advice] of cases) {
    test(`with ${status} is ${code}, and has the message of the server and advice`, async (t) => {
      const { look, server } = await setUp(t)
      server.fault(refusing(status, 'what the server says'))
      const error = errorOf(await look())
      assert.equal(error.code, code)
      assert.match(error.message, new RegExp(`^http.+ ${status} "what the server says"`))
      assert.match(error.message, advice)
    })
  }

  test('to watch is not a failure: the list is read at each interval, and rollcall look reports it', async (t) => {
    const { look, watch, server, pass, log, context } = await setUp(t)
    context.listenOnly = true
    const tried = await look()
    assert.deepEqual([outline(tried), 'code' in tried], ['complete 1 2', false])
    assert.deepEqual(
      server.asked.map(({ verb }) => verb),
      ['list', 'watch'],
    )
    context.listenOnly = false
    server.forbid('watch')
    const { waitFor, observed } = watch()
    for (const _round of [1, 2, 3]) {
      await waitFor('complete 1 2')
      assert.equal(await pass(), INTERVAL_MS)
    }
    assert.ok(observed.every(({ outcome }) => outcome === 'complete'))
    const refusal =
      /lacks the verb watch on endpointslices\.discovery\.k8s\.io in namespace web .*polls at each interval/
    assert.match(log.lines.join('\n'), refusal)
    assert.equal(log.lines.length, 1)
    const { reason } = (await look()) as { reason?: string }
    assert.equal(reason, undefined)
    context.listenOnly = true
    const seen = await look()
    assert.deepEqual([outline(seen), 'code' in seen && seen.code], ['complete 1 2', 'watch_refused'])
    assert.match(('reason' in seen && seen.reason) || '', refusal)
  })
})

describe('a watch', limits, () => {
  test('gives the list, then the changes', async (t) => {
    const { server, waitFor } = await setUpWatch(t)
    server.put(slice('app-b', [3]))
    await waitFor('complete 1 2 3')
    server.put(slice('app-b', [4]))
    await waitFor('complete 1 2 4')
    server.put(slice('app-b', [4], { ready: false, terminating: true }))
    await waitFor('complete 1 2 4 leaving')
    server.delete('app-b')
    await waitFor('complete 1 2')
  })

  test('starts where the list ended, and asks for bookmarks and for an end after minutes', async (t) => {
    const { server } = await setUpWatch(t)
    assert.deepEqual(server.asked[1]?.query, {
      labelSelector: 'kubernetes.io/service-name=app',
      watch: 'true',
      allowWatchBookmarks: 'true',
      resourceVersion: String(server.version()),
      timeoutSeconds: '300',
    })
  })

  test('lasts four to five minutes, at random', async (t) => {
    const { watch, server } = await setUp(t, { random: () => 0 })
    watch()
    await server.requests(2)
    assert.equal(server.asked[1]?.query.timeoutSeconds, '240')
  })

  test('repeats its list at each bookmark and never without one, and continues from the last', async (t) => {
    const { server, clock, waitFor, observed, listed } = await setUpWatch(t)
    server.touch()
    await clock.advance(59_000)
    assert.deepEqual(observed, [listed])
    await clock.advance(1_000)
    assert.deepEqual(await waitFor('complete 1 2'), { ...listed, at: listed.at + 60_000 })
    assert.equal(listed.holdsMs, 75_000)
    for (let minute = 1; minute < 5; minute++) {
      server.touch()
      await clock.advance(60_000)
    }
    await server.requests(3)
    const { verb, query } = server.asked[2] ?? assert.fail()
    assert.deepEqual([verb, query.resourceVersion], ['watch', String(server.version())])
  })

  test('makes at most one request a minute at rest, whether or not anything else changes in the cluster', async (t) => {
    for (const isBusy of [true, false]) {
      const { watch, server, clock } = await setUp(t)
      const { observed } = watch()
      await server.requests(2)
      for (let minute = 0; minute < 60; minute++) {
        if (isBusy) server.touch()
        await clock.advance(60_000)
      }
      assert.ok(server.asked.length <= 62, `${server.asked.length} requests`)
      const gaps = observed.slice(1).map(({ at }, index) => at - (observed[index]?.at ?? 0))
      assert.ok(Math.max(...gaps) <= (isBusy ? 62_000 : 160_000), `${gaps.join()} ms`)
      assert.ok(observed.every(({ outcome }) => outcome === 'complete'))
    }
  })

  test('watches again after a short pause if the clock was set back during a watch', async (t) => {
    const { server, wall, pass, waitFor } = await setUpWatch(t)
    wall.offsetMs -= 3_600_000
    server.put(slice('app-b', [3]))
    await waitFor('complete 1 2 3')
    server.end()
    await soon('a short pause', pass())
    await server.requests(3)
    assert.equal(server.asked[2].verb, 'watch')
  })

  test('starts with a new list if the API server has forgotten its position, and the 200 before it is not a response', async (t) => {
    const { server, clock, pass, waitFor, observed } = await setUpWatch(t)
    await clock.advance(3_000)
    server.compact()
    server.put(slice('app-b', [3]))
    server.compact()
    server.cut()
    await server.requests(3)
    // The third request is the watch that is too old.
    await pass()
    await server.requests(4)
    assert.deepEqual(
      server.asked.slice(2, 4).map(({ verb }) => verb),
      ['watch', 'list'],
    )
    await waitFor('complete 1 2 3')
    assert.equal(server.asked[3]?.query.resourceVersion, undefined)
    assert.deepEqual(observed.map(outline), ['complete 1 2', 'complete 1 2 3'])
  })

  test('drops the list of an API server that was restored from a backup, and lists again', async (t) => {
    const { watch, server, log, pass } = await setUp(t)
    const backup = server.backup()
    const { waitFor, observed } = watch()
    await server.requests(2)
    server.put(slice('app-b', [3]))
    await waitFor('complete 1 2 3')
    server.fault((request) => void request.socket.destroy())
    server.restore(backup)
    await pass()
    await waitFor('failed unreachable')
    await pass()
    await server.requests(4)
    await pass()
    await waitFor('complete 1 2')
    const verbs = server.asked.map(({ verb }) => verb).slice(0, 5)
    assert.deepEqual(verbs, ['list', 'watch', 'watch', 'list', 'list'])
    assert.deepEqual(observed.map(outline), ['complete 1 2', 'complete 1 2 3', 'failed unreachable', 'complete 1 2'])
    assert.match(log.lines.join('\n'), /^warn source_went_back .*older data \(1001\) than before \(1002\)/m)
  })

  test('from a version ahead of the server is silent, and its list is not repeated but read again', async (t) => {
    const { watch, server, clock, pass } = await setUp(t)
    const backup = server.backup()
    const { waitFor, observed } = watch()
    await server.requests(2)
    for (const host of [3, 4, 5]) server.put(slice('app-b', [host]))
    await waitFor('complete 1 2 5')
    // The watch worked, so it continues at once: from a version that this server does not have yet.
    await clock.advance(3_000)
    server.restore(backup)
    await server.requests(3)
    assert.equal(server.asked[2]?.verb, 'watch')
    server.put(slice('app-b', [6]))
    const before = observed.length
    await clock.advance(146_000)
    assert.equal(observed.length, before)
    await clock.advance(1_000)
    await pass()
    await server.requests(4)
    await pass()
    await waitFor('complete 1 2 6')
  })

  test('starts with a new list if an event says that the position is too old', async (t) => {
    const { server, pass, waitFor, observed } = await setUpWatch(t)
    server.say(`${JSON.stringify({ type: 'ERROR', object: { kind: 'Status', code: 410, reason: 'Expired' } })}\n`)
    await pass()
    await server.requests(3)
    assert.equal(server.asked[2]?.verb, 'list')
    await waitFor('complete 1 2')
    assert.ok(observed.every(({ outcome }) => outcome === 'complete'))
  })

  test('fails if an event reports another error', async (t) => {
    const { server, waitFor } = await setUpWatch(t)
    server.say(`${JSON.stringify({ type: 'ERROR', object: { kind: 'Status', code: 500, message: 'etcd' } })}\n`)
    assert.match(errorOf(await waitFor(/^failed/)).message, /500: "etcd"/)
  })

  test('that becomes silent is noticed and starts with a new list, and the silence is not a response', async (t) => {
    const { watch, server, clock, pass } = await setUp(t)
    const dead: Fault = (_request, response) => {
      response.writeHead(200, { 'Content-Type': 'application/json' }).flushHeaders()
    }
    server.fault(responding(listOf()), dead)
    const { waitFor, observed } = watch()
    await server.requests(2)
    await waitFor('complete')
    await clock.advance(149_000)
    assert.equal(observed.length, 1)
    await clock.advance(1_000)
    await pass()
    await server.requests(3)
    assert.equal(server.asked[2]?.verb, 'list')
    await waitFor('complete 1 2')
  })

  test('fails if it does not begin', async (t) => {
    const { watch, server, clock } = await setUp(t)
    server.fault(responding(listOf()), silence)
    const { waitFor } = watch()
    await server.requests(2)
    await clock.advance(15_000)
    await waitFor('failed timeout')
  })

  test('that is cut in the middle of a line continues where it was', async (t) => {
    const { server, pass, waitFor, observed } = await setUpWatch(t)
    server.put(slice('app-b', [3]))
    await waitFor('complete 1 2 3')
    const version = String(server.version())
    server.say('{"type":"ADDED","object":{"metadata":{"na')
    server.cut()
    server.put(slice('app-c', [4]))
    await pass()
    await server.requests(3)
    assert.deepEqual([server.asked[2]?.verb, server.asked[2]?.query.resourceVersion], ['watch', version])
    await waitFor('complete 1 2 3 4')
    assert.ok(observed.every(({ outcome }) => outcome === 'complete'))
  })

  test('whose idle connection is closed on the way continues', async (t) => {
    const { watch, server, clock } = await setUp(t)
    const { waitFor, observed } = watch()
    await server.requests(2)
    await clock.advance(30_000)
    server.cut()
    server.put(slice('app-b', [3]))
    await server.requests(3)
    await waitFor('complete 1 2 3')
    assert.equal(server.asked[2]?.verb, 'watch')
    assert.ok(observed.every(({ outcome }) => outcome === 'complete'))
  })

  test('that always ends at once fails, and its list is then read at each interval', async (t) => {
    const { watch, server, pass } = await setUp(t)
    for (let round = 0; round < 4; round++) server.fault(responding(listOf(slice('a', [7]))), responding(''))
    const { waitFor } = watch()
    const waits: number[] = []
    for (let round = 0; round < 4; round++) {
      await waitFor('failed watch_ended')
      waits.push(await pass())
    }
    assert.deepEqual(waits, [1_000, INTERVAL_MS, INTERVAL_MS, INTERVAL_MS])
    await waitFor('complete 1 2')
  })

  test('fails while the list fails, and tries again every 4 s or as late as the server asks', async (t) => {
    const { watch, server, pass } = await setUp(t)
    server.fault(refusing(500), refusing(403), refusing(429, 'busy', { 'Retry-After': '20' }), refusing(401))
    const { waitFor } = watch()
    const waits: number[] = []
    for (let count = 0; count < 4; count++) {
      await waitFor(/^failed/)
      waits.push(await pass())
    }
    // The server asks all callers to wait equally long, so each adds a part of the interval.
    assert.deepEqual(waits, [1_000, 2_000, 24_000, 4_000])
    await waitFor('complete 1 2')
  })

  test('that is refused once after an outage begins again at once', async (t) => {
    const { watch, server, pass } = await setUp(t)
    const list = responding(listOf(slice('app-a', [1, 2])))
    server.fault(...Array.from({ length: 8 }, () => refusing(503)), list, refusing(429, 'storage is initializing'))
    const { waitFor } = watch()
    for (let count = 0; count < 8; count++) {
      await waitFor('failed http_503')
      await pass()
    }
    await waitFor('failed http_429')
    assert.equal(await pass(), 1_000)
    await waitFor('complete 1 2')
  })

  test('gives a slow reader only the newest list', async (t) => {
    const subject = await setUp(t)
    const { look, server, ended } = subject
    const stream = subject.stream()[Symbol.asyncIterator]()
    await stream.next()
    await server.requests(2)
    for (let count = 0; count < 100; count++) server.put(slice('app-b', [3 + (count % 2)]))
    server.put(slice('app-c', [9]))
    // The response to another request shows that the source has read everything up to here.
    assert.equal(outline(await look()), 'complete 1 2 4 9')
    const { value } = await stream.next()
    assert.equal(outline(value as Observation), 'complete 1 2 4 9')
    let isTold = false
    const next = stream.next().then(({ done }) => {
      isTold = true
      return done
    })
    await look()
    assert.equal(isTold, false)
    ended.abort()
    assert.equal(await next, true)
  })

  test('gives a reason if no object matches', async (t) => {
    const { watch } = await setUp(t, { options: { service: 'typo' } })
    const { waitFor } = watch()
    const observation = await waitFor('complete')
    const reason = observation.outcome === 'complete' && observation.reason
    assert.equal(reason, 'no endpointslices of service typo in namespace web')
  })

  for (const [state, faults, requests] of [
    ['in a list', [silence], 1],
    ['in the head of a watch', [responding(listOf()), silence], 2],
    ['in a watch', [], 2],
  ] as const) {
    test(`ends with its signal ${state}, and leaves nothing open`, async (t) => {
      const { watch, server, clock, ended } = await setUp(t)
      server.fault(...faults)
      const { done } = watch()
      await server.requests(requests)
      ended.abort(new Error('enough'))
      await done
      // The server's own timer ends with the connection.
      await server.idle()
      assert.equal(clock.sleeping(), 0)
    })
  }

  test('ends when it is no longer read', async (t) => {
    const { stream, clock } = await setUp(t)
    for await (const _observation of stream()) break
    assert.equal(clock.sleeping(), 0)
  })

  test('uses no more memory after 3,000 events than before', async (t) => {
    const { server, waitFor, forget } = await setUpWatch(t)
    const hosts = Array.from({ length: 20 }, (_, index) => index)
    /** Makes this number of changes, and waits until the last one was reported. */
    async function change(count: number): Promise<void> {
      for (let sent = 0; sent < count; sent += 50) {
        for (let index = 0; index < 49; index++) server.put(slice(`app-${index % 5}`, hosts.slice(index % 3)))
        const mark = 100 + ((sent / 50) % 100)
        server.put(slice('mark', [mark]))
        await waitFor(new RegExp(` ${mark}( |$)`))
        // Deletes the memory of the server and of the test, so that only that of the source is measured.
        server.compact()
        forget()
      }
    }
    await change(1_000)
    const before = await settledHeap()
    await change(3_000)
    const growth = (await settledHeap()) - before
    // If each event leaked, this would be about 12 MB.
    assert.ok(growth < 4 * 1024 * 1024, `grew by ${Math.round(growth / 1024)} KiB`)
  })
})

const bad: Record<string, string> = {
  'a deep object in a list': `{"kind":"EndpointSliceList","metadata":{"resourceVersion":"1"},"items":[${'{"a":'.repeat(100)}1${'}'.repeat(100)}]}`,
  'another kind': '{"kind":"NodeList","metadata":{"resourceVersion":"1"},"items":[]}',
  'a Status that says that all is well': '{"kind":"Status","status":"Success","metadata":{}}',
  'no items': '{"kind":"EndpointSliceList","metadata":{"resourceVersion":"1"}}',
  'items that are a text': '{"kind":"EndpointSliceList","metadata":{"resourceVersion":"1"},"items":"none"}',
  'a resourceVersion that is a number': '{"kind":"EndpointSliceList","metadata":{"resourceVersion":1},"items":[]}',
  'an empty list': '[]',
}

describe('an invalid response', limits, () => {
  for (const [what, body] of Object.entries(bad)) {
    test(`fails with bad_answer: ${what}`, async (t) => {
      const { look, server } = await setUp(t)
      server.fault(responding(body))
      assert.equal(errorOf(await look()).code, 'bad_answer')
    })
  }

  test('fails with bad_answer: JSON with another content type', async (t) => {
    const { look, server } = await setUp(t)
    server.fault(responding('{}', { 'Content-Type': 'text/html' }))
    const { code, message } = errorOf(await look())
    assert.equal(code, 'bad_answer')
    assert.match(message, /text\/html instead of JSON/)
  })

  for (const [what, head] of Object.entries({
    'a status that there is not': 'HTTP/1.1 999 Odd\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}',
    'a response without a body': 'HTTP/1.1 204 No Content\r\n\r\n',
    'another protocol': 'SSH-2.0-OpenSSH_9.2\r\n',
    'headers without end': `HTTP/1.1 200 OK\r\nX: ${'x'.repeat(100_000)}`,
  })) {
    test(`fails, and does not end the process: ${what}`, async (t) => {
      const { look, watch, server } = await setUp(t)
      const odd: Fault = (request) => void request.socket.end(head)
      server.fault(odd)
      assert.match(errorOf(await look()).code, /^(bad_answer|unreachable|http_204)$/)
      server.fault(responding(listOf(slice('app-a', [1]))), odd)
      await watch().waitFor(/^failed (bad_answer|unreachable|http_204)$/)
    })
  }

  test('fails a watch, and its connection is closed, if it is an endless page', async (t) => {
    const { watch, server } = await setUp(t)
    const { promise: closed, resolve: close } = Promise.withResolvers<void>()
    server.fault(responding(listOf(slice('app-a', [1]))), (request, response) => {
      request.socket.once('close', close)
      response.writeHead(200, { 'Content-Type': 'text/html' })
      flooding()(request, response)
    })
    await watch().waitFor(/^failed bad_answer$/)
    await closed
  })

  for (const [what, line] of Object.entries({
    HTML: '<html>\n',
    'another type of event': '{"type":"PATCHED","object":{}}\n',
    'an object without a name': '{"type":"ADDED","object":{"metadata":{"resourceVersion":"9"}}}\n',
    'an event that is deep': `{"type":"ADDED","object":${'['.repeat(100)}}\n`,
    'a line without an object': 'null\n',
    'a NUL byte': '\0\n',
  })) {
    test(`fails a watch, which starts again: ${what}`, async (t) => {
      const { server, pass, waitFor } = await setUpWatch(t)
      server.say(line)
      await waitFor('failed bad_answer')
      await pass()
      await server.requests(3)
      assert.equal(server.asked[2]?.verb, 'list')
      await waitFor('complete 1 2')
    })
  }

  test('fails a watch: an event of more than 4 MiB', async (t) => {
    const { server, waitFor } = await setUpWatch(t)
    const { metadata, ...rest } = slice('app-b', [3])
    const annotations = { note: 'x'.repeat(4 * 1024 * 1024) }
    const object = { ...rest, metadata: { ...metadata, resourceVersion: '2000', annotations } }
    server.say(`${JSON.stringify({ type: 'ADDED', object })}\n`)
    assert.equal(outline(await waitFor(/^failed|3/)), 'failed bad_answer')
  })

  test('fails a watch: a line without end', async (t) => {
    const { watch, server } = await setUp(t)
    server.fault(responding(listOf()), endless)
    await watch().waitFor('failed bad_answer')
  })

  test('is skipped if it is one entry of many: the response is partial, and says which', async (t) => {
    const { look, server } = await setUp(t)
    server.put({ ...slice('app-b', [3]), endpoints: [{ addresses: ['\0'] }, 5, { addresses: ['10.0.0.4'] }] })
    server.put({ ...slice('app-c', []), endpoints: 'none' })
    const observation = await look()
    assert.equal(outline(observation), 'partial 1 2 4')
    assert.match(partialReasonOf(observation), /"app-b"(?=.*\bIP\b).*"\\u0000"/)
  })
})

describe('the credentials', limits, () => {
  test('are read again for each request, so that a new token is used', async (t) => {
    const path = await createDirectory(t, { token: 'old\n' })
    const { watch, server, pass } = await setUp(t, { options: { tokenFile: join(path, 'token') } })
    server.accept('old')
    const { waitFor } = watch()
    await waitFor('complete 1 2')
    await server.requests(2)
    server.accept('new')
    server.end()
    await pass()
    assert.equal(errorOf(await waitFor('failed http_401')).code, 'http_401')
    await writeFile(join(path, 'token'), 'new')
    server.put(slice('app-b', [3]))
    await pass()
    await waitFor('complete 1 2 3')
    assert.deepEqual(
      server.asked.slice(0, 4).map(({ token }) => token),
      ['old', 'old', 'old', 'new'],
    )
  })

  test('are sent to no http:// server unless the config says so', async (t) => {
    const path = await createDirectory(t, { token: 'secret', namespace: 'web' })
    const { look, server } = await setUp(t, { inCluster: { env: {}, serviceAccount: path } })
    await look()
    assert.equal(server.asked[0]?.token, undefined)
  })

  test('of a pod are found where Kubernetes puts them, with brackets around the IPv6 address of a server', async (t) => {
    const ca = `${rootCertificates[0]}\n`
    const path = await createDirectory(t, { token: 'secret\n', 'ca.crt': ca, namespace: 'web\n' })
    const options = kubernetesOptionsSchema.parse({ service: 'app' })
    const at = (host: string) => ({
      env: { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: '443' },
      serviceAccount: path,
    })
    const { ca: found = '', ...target } = await findTarget(options, at('10.96.0.1'))
    assert.deepEqual(target, { url: 'https://10.96.0.1:443', token: 'secret' })
    assert.equal(found.replaceAll('\n', ''), ca.replaceAll('\n', ''))
    assert.equal((await findTarget(options, at('fd00::1'))).url, 'https://[fd00::1]:443')
    assert.equal(await findNamespace(options, at('10.96.0.1')), 'web')
  })

  const [https, ca] = [{ server: 'https://127.0.0.1:1' }, { 'ca.crt': '-----BEGIN CERTIFICATE-----' }]
  const missing: [string, Record<string, string>, Record<string, string>, string, RegExp][] = [
    ['a server', {}, {}, 'not_in_cluster', /Set server.*http:\/\/127\.0\.0\.1:8001.*kubectl proxy/],
    ['a token', ca, https, 'token_unreadable', /set tokenFile/],
    ['a token in its file', { token: ' ', ...ca }, https, 'token_unreadable', /valid token/],
    ['a CA file', { token: 't' }, https, 'ca_unreadable', /ENOENT.*Set caFile/],
    ['a certificate in the CA file', { token: 't', 'ca.crt': '' }, https, 'ca_unreadable', /no certificate/],
  ]
  for (const [what, files, options, code, advice] of missing) {
    test(`fail without ${what}`, async (t) => {
      const inCluster = { env: {}, serviceAccount: await createDirectory(t, files) }
      const { look } = await setUp(t, { inCluster, options: { server: undefined, ...options } })
      const error = errorOf(await look())
      assert.equal(error.code, code)
      assert.match(error.message, advice)
    })
  }

  test('fail without a namespace', async (t) => {
    const { look } = await setUp(t, { options: { namespace: undefined } })
    const error = errorOf(await look())
    assert.equal(error.code, 'namespace_unknown')
    assert.match(error.message, /ENOENT.*Set namespace/)
  })
})

describe('an https:// server', { ...limits, skip: withoutTls }, () => {
  /** The certificate of a server at 127.0.0.1, and a pod that trusts its CA or another one. */
  async function certificates(t: TestContext, trusted: 'ca' | 'otherCa' = 'ca') {
    const files = certificateFiles()
    const serviceAccount = await createDirectory(t, {
      token: 'secret',
      'ca.crt': await readFile(files[trusted], 'utf8'),
    })
    const tls = { cert: await readFile(files.certificates.good, 'utf8'), key: await readFile(files.key, 'utf8') }
    return { tls, inCluster: { env: {}, serviceAccount } }
  }

  test('is listed and watched with the token of the pod and a verified certificate, over one connection', async (t) => {
    const { tls, inCluster } = await certificates(t)
    const { watch, server, clock, ended } = await setUp(t, { server: { tls }, inCluster })
    server.accept('secret')
    const { waitFor, done } = watch()
    await waitFor('complete 1 2')
    await server.requests(2)
    server.put(slice('app-b', [3]))
    await waitFor('complete 1 2 3')
    for (let minute = 0; minute < 5; minute++) {
      server.touch()
      await clock.advance(60_000)
      await waitFor('complete 1 2 3')
    }
    await server.requests(3)
    assert.equal(server.connections(), 1)
    ended.abort()
    await done
    await server.idle()
  })

  test('is read by the page, and closed after a lookup', async (t) => {
    const { tls, inCluster } = await certificates(t)
    const { look, server } = await setUp(t, { server: { tls }, inCluster })
    for (let index = 0; index < 150; index++) server.put(slice(`app-${index}`, [3]))
    assert.equal(outline(await look()), 'complete 1 2 3')
    await server.idle()
  })

  test('that cuts a line in the middle is watched again', async (t) => {
    const { tls, inCluster } = await certificates(t)
    const { watch, server, pass } = await setUp(t, { server: { tls }, inCluster })
    const { waitFor, observed } = watch()
    await server.requests(2)
    server.put(slice('app-b', [3]))
    await waitFor('complete 1 2 3')
    server.say('{"type":"ADD')
    server.cut()
    server.put(slice('app-c', [4]))
    await pass()
    await server.requests(3)
    await waitFor('complete 1 2 3 4')
    assert.ok(observed.every(({ outcome }) => outcome === 'complete'))
  })

  test('with a certificate of another CA gets no request', async (t) => {
    const { tls, inCluster } = await certificates(t, 'otherCa')
    const { look, server } = await setUp(t, { server: { tls }, inCluster })
    const error = errorOf(await look())
    assert.equal(error.code, 'tls_untrusted')
    assert.match(error.message, /Set caFile/)
    assert.deepEqual(server.asked, [])
  })

  test('with a name that is not in its certificate gets no request', async (t) => {
    const { tls, inCluster } = await certificates(t)
    const { look, server } = await setUp(t, { server: { tls }, inCluster, options: { server: undefined } })
    assert.equal(errorOf(await look()).code, 'not_in_cluster')
    const env = { KUBERNETES_SERVICE_HOST: 'localhost', KUBERNETES_SERVICE_PORT: String(server.port) }
    const other = await setUp(t, { inCluster: { ...inCluster, env }, options: { server: undefined } })
    assert.equal(errorOf(await other.look()).code, 'tls_wrong_host')
    assert.deepEqual(server.asked, [])
  })

  test('with a new certificate is trusted after the CA file has changed', async (t) => {
    const { tls, inCluster } = await certificates(t, 'otherCa')
    const { watch, pass } = await setUp(t, { server: { tls }, inCluster })
    const { waitFor } = watch()
    await waitFor('failed tls_untrusted')
    await copyFile(certificateFiles().ca, join(inCluster.serviceAccount, 'ca.crt'))
    await pass()
    await waitFor('complete 1 2')
  })
})

describe('a response that libcluster reads as an empty mesh removes no node here', limits, () => {
  const empty = (items: unknown) =>
    JSON.stringify({ kind: 'EndpointSliceList', metadata: { resourceVersion: '1' }, items })
  const stranger = { ...slice('app-a', [1, 2]), endpoints: [{ addresses: ['10.0.0.2'] }] }
  const cases: [string, Fault, RegExp][] = [
    ['403', refusing(403, 'endpointslices is forbidden'), /^source_failed (?=.*http_403).*Role lacks the verb list/],
    ['an empty list', responding(empty([])), /^source_doubted /],
    ['items: null', responding(empty(null)), /^source_doubted /],
    ['invalid JSON', responding('{"kind":'), /^source_failed .*bad_answer/],
    ['an address without a reference', responding(empty([stranger])), /^member_listed /],
  ]
  for (const [what, fault, details] of cases) {
    test(`${what}, for twenty minutes`, async (t) => {
      const { look, server, clock } = await setUp(t)
      const events: string[] = []
      const cut: string[] = []
      let state: State | undefined
      async function round(): Promise<void> {
        const made = plan(state, {
          self: SELF,
          now: clock.now(),
          links: ['app@10.0.0.2'],
          topologies: {
            web: {
              sources: ['kubernetes'],
              intervalMs: INTERVAL_MS,
              policy: defaultPolicy,
              observations: [await look()],
            },
          },
        })
        state = made.state
        events.push(...made.events.map(({ type, message }) => `${type} ${message}`))
        cut.push(...made.disconnect.map(({ node }) => node))
        await clock.advance(INTERVAL_MS)
      }
      await round()
      for (let count = 0; count < 240; count++) {
        server.fault(fault)
        await round()
      }
      assert.deepEqual(cut, [])
      assert.ok(
        events.some((event) => details.test(event)),
        events.join('\n'),
      )
      assert.ok(events.length < 10, 'expected events on change only')
    })
  }
})

test('an agent polls it with watch: false, and watches it otherwise', limits, async (t) => {
  for (const [watch, query] of [
    [false, { resourceVersion: '0' }],
    [true, {}],
  ] as const) {
    const { server, ended, clock, log } = await setUp(t)
    const options = kubernetesOptionsSchema.parse({ service: 'app', namespace: 'web', server: server.url, watch })
    const opened = await openSource(
      { id: 'k', kind: 'kubernetes', options },
      {
        topology: 'web',
        intervalMs: INTERVAL_MS,
        self: SELF,
        log,
        clock,
        load: async () => createKubernetesSource({ clock, inCluster: nowhere }),
      },
    )
    const { waitFor } = listen(opened.watch(ended.signal))
    await waitFor('complete 1 2')
    await server.requests(1)
    if (!watch) await clock.advance(INTERVAL_MS)
    await server.requests(2)
    assert.equal(server.asked[1]?.verb, watch ? 'watch' : 'list')
    assert.equal(server.asked[0]?.query.resourceVersion, (query as { resourceVersion?: string }).resourceVersion)
    ended.abort()
  }
})
