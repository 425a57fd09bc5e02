import assert from 'node:assert/strict'
import type { RequestListener } from 'node:http'
import { describe, it, type TestContext } from 'node:test'
import { openSource } from '../../../agent/plugins/open.ts'
import { rancherSource } from '../../../agent/plugins/rancher/source.ts'
import type { Observation } from '../../../core/model/member.ts'
import { plan } from '../../../core/plan/plan.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import type { State } from '../../../core/plan/state.ts'
import { observe } from '../../../sources/source.ts'
import { flooding, nowhere, responds, serveLoopback } from '../../support/loopback.ts'
import { badBodies, parseOptions, servedFixtures, sourceContract } from '../../contract/source-contract.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { type Container, metadataService } from '../../support/rancher-metadata.ts'
import { contextOf, errorOf, nodesOf } from '../../support/observations.ts'

const SELF = 'app@10.42.0.1'
const A: Container = { name: 'Mesh-web-1', uuid: 'u-1', state: 'running', health_state: 'healthy', ips: ['10.42.0.1'] }
const B: Container = { ...A, name: 'Mesh-web-2', uuid: 'u-2', ips: ['10.42.0.2'] }
const C: Container = { ...A, name: 'Mesh-web-3', uuid: 'u-3', ips: ['10.42.0.3'] }

/** The service `web` of the stack `mesh`, to which the caller belongs, next to another stack. */
function web(...containers: Container[]): RequestListener {
  return metadataService({
    stacks: [
      {
        name: 'mesh',
        services: [
          { name: 'db', containers: null },
          { name: 'web', containers },
        ],
      },
      { name: 'other', services: [{ name: 'Store', containers: [C] }] },
    ],
    self: { stack: 'mesh', service: 'web' },
  })
}

const fixture = servedFixtures((url) => ({ url }))

sourceContract({
  name: 'rancher',
  kind: 'rancher',
  load: () => rancherSource,
  http: { key: 'url', options: { timeout: '3m' } },
  self: SELF,
  good: { url: 'http://rancher-metadata', stack: 'mesh', service: 'web', basename: 'app', timeout: '2s' },
  bad: { url: 'ftp://rancher-metadata', stack: 5, service: [], basename: '', timeout: 'soon' },
  lists: fixture(web(A, B, B), { nodes: [SELF, 'app@10.42.0.2'] }),
  empty: fixture(
    metadataService({
      stacks: [{ name: 's', services: [{ name: 'web', containers: null }] }],
      self: { stack: 's', service: 'web' },
    }),
  ),
  invalidEntries: {
    'a container without addresses': fixture(web(A, { ...B, ips: [] }), { nodes: [SELF] }),
    'a container whose address is none': fixture(web(A, { ...B, ips: ['\0'] }), { nodes: [SELF] }),
  },
  failing: {
    'a 404': fixture(metadataService({ stacks: [] }), { code: 'http_404' }),
    'a 500': fixture(responds('oops', 500), { code: 'http_500' }),
    'a redirect': fixture(responds('', 302, { Location: '/x' }), { code: 'http_302' }),
    'an empty list of services': fixture(responds('[]'), { code: 'no_service' }),
    'a service without the key containers': fixture(responds('{"name":"web"}'), { code: 'bad_answer' }),
    'a port with no listener': async () => ({ options: { url: await nowhere() }, code: 'unreachable' }),
    ...badBodies((body) => fixture(responds(body), { code: 'bad_answer' })),
  },
  hangs: fixture(() => undefined),
  floods: fixture(flooding('{"containers":['), { code: 'bad_answer' }),
})

async function look(t: TestContext, handle: RequestListener, options: object = {}): Promise<Observation> {
  const { url } = await serveLoopback(t, handle)
  return await observe(
    rancherSource,
    parseOptions('rancher', { url, ...options }),
    contextOf('rancher', { self: SELF }),
  )
}

describe('the rancher source', () => {
  it('lists the containers of its own service, with their uuid as id', async (t) => {
    assert.deepEqual(await look(t, web(A, B)), {
      source: 'rancher',
      at: 1_000,
      outcome: 'complete',
      members: [
        { node: SELF, status: 'up', id: 'u-1' },
        { node: 'app@10.42.0.2', status: 'up', id: 'u-2' },
      ],
    })
  })

  it('lists another service of its own stack, or one of another stack, with the configured basename', async (t) => {
    assert.deepEqual(nodesOf(await look(t, web(A), { stack: 'other', service: 'Store', basename: 'db' })), [
      'db@10.42.0.3',
    ])
    assert.deepEqual(await look(t, web(A), { service: 'db' }), {
      source: 'rancher',
      at: 1_000,
      outcome: 'complete',
      members: [],
      reason: 'the service has no running container',
    })
  })

  it('finds the metadata service below a path too', async (t) => {
    const paths: (string | undefined)[] = []
    const { url } = await serveLoopback(t, (request, response) => {
      paths.push(request.url)
      responds('{"containers":null}')(request, response)
    })
    await observe(
      rancherSource,
      parseOptions('rancher', { url: `${url}/proxy/` }),
      contextOf('rancher', { self: SELF }),
    )
    assert.deepEqual(paths, ['/proxy/latest/self/service'])
  })

  it('lists a stopping container as leaving, and an unhealthy one too', async (t) => {
    const observation = await look(t, web(A, { ...B, state: 'stopping' }, { ...C, health_state: 'unhealthy' }))
    assert.equal(observation.outcome, 'complete')
    assert.deepEqual(
      observation.members?.map(({ status }) => status),
      ['up', 'leaving', 'up'],
    )
  })

  it('gives the message of the service and advice if it is refused', async (t) => {
    const observation = await look(t, metadataService({ stacks: [] }), { stack: 'mesh', service: 'web' })
    assert.match(
      errorOf(observation).message,
      /\/latest\/stacks\/mesh\/services\/web .*404 .*Not found.*Check stack and service/,
    )
  })

  it('fails with advice if there is no basename', async (t) => {
    const { url } = await serveLoopback(t, web(A))
    const opened = await openSource(
      { id: 'r', kind: 'rancher', options: parseOptions('rancher', { url }) },
      { topology: 'web', intervalMs: 5_000, log: createFakeLog() },
    )
    const observation = await opened.look(new AbortController().signal)
    assert.equal(errorOf(observation).code, 'config')
  })
})

// The third column is the result of libcluster 3.5.0 with two known and connected nodes.
describe('a response with which libcluster disconnects all nodes or crashes', () => {
  const table: [what: string, handle: RequestListener, libcluster: string, here: string][] = [
    ['a 500', responds('oops', 500), 'disconnects all', 'http_500'],
    ['a 404', metadataService({ stacks: [] }), 'disconnects all', 'http_404'],
    ['an empty list', responds('[]'), 'disconnects all', 'no_service'],
    ['no key containers', responds('{"name":"web"}'), 'disconnects all', 'bad_answer'],
    ['no containers', web(), 'disconnects all', 'complete'],
    ['a page', responds('<html></html>'), 'crashes', 'bad_answer'],
    ['a container without ips', web(A, { name: 'x', state: 'running' }), 'crashes', 'partial'],
    ['a container with no address in ips', web(A, { ...B, ips: [] }), 'crashes', 'partial'],
  ]
  for (const [what, handle, libcluster, here] of table) {
    it(`removes no node here, and is reported: ${what} (libcluster ${libcluster})`, async (t) => {
      const observations = [await look(t, web(A, B, C)), await look(t, handle)]
      const links = ['app@10.42.0.2', 'app@10.42.0.3']
      let state: State | undefined
      // One response every 5 s, for much longer than grace and `confirm`.
      for (let round = 0; round < 200; round++) {
        const now = 1_000_000 + 5_000 * round
        const observation = { ...(observations[Math.min(round, 1)] as Observation), at: now }
        const web_ = { sources: ['rancher'], intervalMs: 5_000, policy: defaultPolicy, observations: [observation] }
        const made = plan(state, { self: SELF, now, links, topologies: { web: web_ } })
        state = made.state
        assert.deepEqual(made.disconnect, [])
        assert.equal(made.leave, false)
        if (round === 0) continue
        const { outcome, error, doubted } = made.topologies.web?.sources.rancher ?? {}
        assert.equal(error?.code ?? outcome, here)
        if (here === 'complete') assert.equal(doubted, true)
      }
    })
  }
})
