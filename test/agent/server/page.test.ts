import assert from 'node:assert/strict'
import { test } from 'node:test'
import { servePage } from '../../../agent/server/page/route.ts'
import { createHistory, type PageChanges } from '../../../agent/server/page/changes.ts'
import { controllerOf, viewOf } from '../../support/page-views.ts'

const ask = async (view: ReturnType<typeof viewOf>, query: Record<string, string>) =>
  (await servePage('/', view, 'admitted', new URLSearchParams(query))) ?? assert.fail()
const read = async (view: ReturnType<typeof viewOf>, q = '') => (await ask(view, { q })).body
const assertHas = (page: string, ...parts: string[]) => parts.forEach((part) => assert.ok(page.includes(part), part))
const textOf = (page: string) => page.replace(/(<[^>]*>|\s)+/g, ' ')

test('the page of an agent tells whether its node is in the cluster, and which peers, sources and events to look at', async () => {
  const well = await read(viewOf({ count: 15 }))
  assertHas(
    well,
    'This node is ready: 14 of 14 peers connected.',
    '14 of 14',
    '2 of 2',
    'All 15 members are connected to each other.',
  )
  assert.doesNotMatch(well, /class="(bad|wait)"/)

  const broken = await read(viewOf({ count: 15, broken: true }))
  assertHas(
    broken,
    '12 of 14',
    '1 of 2',
    '1 node does not respond. 19 connections are missing between the other 14 members.',
    'last responded 4 min ago; 15 members remembered',
    'http://127.0.0.1:8500 (ECONNREFUSED)',
    'Refused until the configuration changes',
    '2 failed dials, the last 6 s ago',
    'shop is formed, after 412 ms',
  )
})

test('the page of a controller is about the cluster, with each node once', async () => {
  const page = await read(controllerOf({ count: 4, down: [2] }))
  const summary = 'The cluster is formed: 3 of 4 nodes connected; missing: shop@10.0.0.12 (timeout).'
  assertHas(page, summary, '<h2>Nodes</h2>')
  assert.doesNotMatch(page, /This node|Peers/)
  assertHas(await read(controllerOf({ count: 3, down: [0, 1, 2] })), 'The cluster is not formed.')
})

test('the header states a fault once, and an event names its node once', async () => {
  for (const fault of [{ down: [1] }, { apart: [1] }]) {
    const page = await read(controllerOf({ count: 4, ...fault }))
    const header = page.slice(page.indexOf('<h1>'), page.indexOf('class="columns"'))
    assert.equal(header.match(/class="(bad|wait)"/g)?.length, 1)
    assert.equal(page.match(/3 of 4/g)?.length, 1)
    const events = page.slice(page.indexOf('Recent events'))
    assert.match(textOf(events), /ago shop@10\.0\.0\.11 (did not respond|and shop)/)
    assert.match(textOf(events), /shop@10\.0\.0\.10 node connected/)
  }
})

test('the header has no tick while only the survey sees a missing connection', async () => {
  const view = viewOf({ count: 3 })
  const report = await view.survey.report()
  const [own, second, third] = report.nodes.map(({ node }) => node)
  const nodes = [
    { node: own, missing: [] },
    { node: second, missing: [third] },
    { node: third, missing: [second] },
  ]
  const survey = { ...view.survey, report: async () => ({ ...report, missingConnections: 1, nodes }) }
  assertHas(
    await read({ ...view, survey }),
    '<title>✕ ',
    '"bad">This node is ready: 2 of 2 peers connected, but the mesh has a fault.',
  )
})

test('the title has the symbol of the headline', async () => {
  assertHas(await read(controllerOf({ count: 4 })), '<title>✓ rollcall@ops')
  assertHas(await read(controllerOf({ count: 4, down: [2] })), '<title>! rollcall@ops')
  assertHas(await read(controllerOf({ count: 3, down: [0, 1, 2] })), '<title>✕ rollcall@ops')
})

test('the page counts an address without a member as a node, and shows its cause', async () => {
  const message = 'No <node> was found.'
  const address = { host: '10.0.9.9', code: 'not_registered', message, reach: 'stopped', since: 0 }
  const text = textOf(await read({ ...controllerOf({ count: 3 }), unnamed: [address] }))
  assert.match(text, /3 of 4 nodes connected; missing: 10\.0\.9\.9 /)
  assert.match(text, /Addresses without a member 10\.0\.9\.9 No &#60;node&#62; was found/)
})

test('the page does not count connections while the node does not respond', async () => {
  const page = await read({ ...viewOf({ count: 5 }), linksError: { code: 'not_registered', message: 'it is down' } })
  assert.match(page, /Peers connected<\/dt><dd class="bad">unknown/)
  assert.match(page, /last known: formed, 4 of 4 peers connected/)
  assert.match(page, /class="out-of-date">.*Peers of this node.*last known connections.*Mesh/s)
  assert.doesNotMatch(await read(viewOf({ count: 5 })), /out.of.date/i)
})

test('the page shows an error once, with the names of all peers that have it', async () => {
  const body = await read(viewOf({ count: 150, broken: true }))
  assert.match(body, /127 of 149 peers connected; missing: (\S+ \(cookie_rejected\),? ){5}and 17 more\./)
  const peers = body.slice(body.indexOf('Peers of this node'), body.indexOf('<h2>Sources'))
  assert.equal(peers.match(/RELEASE_COOKIE/g)?.length, 1)
  assert.match(peers, /The same error with 10 more peers:.*shop@10\.0\.0\.26/s)
  // Only lists of healthy peers are collapsed, and only long ones.
  const few = await read(viewOf({ count: 15 }))
  const isOpen = (page: string, title: string) =>
    new RegExp(`<details data-key="[a-z]+"( open)?>\\s*<summary[^>]*>${title}`).exec(page)?.[1] !== undefined
  assert.deepEqual(
    [isOpen(body, 'Refused until'), isOpen(body, 'Connected'), isOpen(few, 'Connected')],
    [true, false, true],
  )
})

test('a peer that is reached through other nodes counts as no fault', async () => {
  const view = viewOf({ count: 15 })
  const shown = view.plan()
  const [near, far] = [[...view.links].slice(0, 5), [...view.links].slice(5)]
  const hold = far.map((node) => ({ node, reason: 'not_chosen' as const }))
  const body = await read({ ...view, links: new Set(near), plan: () => ({ ...shown, connect: [], hold }) })
  assert.match(body, /This node is ready: 5 of 5 peers connected\./)
})

test('the page shows how many nodes mass-removal protection keeps, and a single event', async () => {
  const view = viewOf({ count: 3 })
  const plan = view.plan() ?? assert.fail()
  const { shop } = plan.topologies
  const guarded = { ...shop, guard: { ...shop.guard, absent: 7 } } as typeof shop
  const [event] = view.events.recent()
  const body = await read({
    ...view,
    plan: () => ({ ...plan, topologies: { shop: guarded, web: guarded } }),
    events: { ...view.events, recent: () => [event] },
  })
  assert.match(body, /mass-removal protection<\/dt><dd class="bad">14</)
  assert.ok(body.includes(event.message))
  assert.match(await read({ ...view, events: { ...view.events, recent: () => [] } }), /No events yet/)
})

test('a ring draws each connection once, and the missing ones separately', async () => {
  const body = await read(viewOf({ count: 3, broken: true }))
  const lines = (kind: string) => new RegExp(`<path class="${kind}" d="([^"]+)"`).exec(body)?.[1]?.match(/M/g)?.length
  assert.deepEqual([lines('there'), lines('missing'), lines('unknown')], [2, 1, undefined])
})

test('above 50 nodes, those with the same connections share a row of the matrix', async () => {
  const rows = async (count: number) =>
    (await read(controllerOf({ count, down: [3, 4, 9], apart: [6, 7] }))).match(/<li><i>.*?<\/li>/g) ?? []
  assert.equal((await rows(50)).length, 50)
  const shared = await rows(51)
  assert.deepEqual(shared.map(textOf), [' 46 nodes ', ' 3 nodes no response ', ' 2 nodes alone '])
  assert.match(shared[0] ?? '', /class="missing" d="M5 0v1h-2V0zM8 0v1h-2V0zM10 0v1h-1V0z"/)
})

test('the page counts the nodes that do not respond, says for how long, and names each unreachable pair', async () => {
  const text = textOf(await read(controllerOf({ count: 53, down: [1, 2, 3], apart: [4, 5] })))
  assert.match(text, /3 nodes do not respond\. 2 nodes are connected to no other\. The other 48 members are connected/)
  assert.match(text, /0\.11 missing for 4 min .*0\.12 missing for 3 min .*0\.13 missing for 2 min/)
  assert.match(text, /Unreachable pairs .*0\.14 and shop@10\.0\.0\.10 .*0\.15 and shop@10\.0\.0\.10 .* Nodes Waiting/)
  assert.doesNotMatch(text, /connections are missing|Not connected to/)
})

test('the search finds nodes by all its words, and shows the connections of each', async () => {
  const view = controllerOf({ count: 60, down: [1], apart: [2] })
  const found = async (q: string) => textOf(await read(view, q))
  assert.match(await found('SHOP 0.69'), / 1 of 60 found\. \S+0\.69 .*all members except \S+0\.11, \S+0\.12 Mesh/)
  assert.match(await found('timeout'), / 1 of 60 found\. \S+0\.11 missing for 4 min Does not respond/)
  assert.match(await found('shop'), /60 of 60 found\. These are the first 50\..*0\.59 Connected (?!.*0\.60)/)
  assert.match(await read(view, '"><b>'), /value="&#34;&#62;&#60;b&#62;".*0 of 60 found/)
})

test('the search finds a node by the address at which it is dialled', async () => {
  const view = controllerOf({ count: 3 })
  const snapshot = view.snapshot()
  const [first, ...others] = snapshot.peers
  const peers = [{ ...first, address: { host: 'gateway', port: 4002 } }, ...others]
  const page = await read({ ...view, snapshot: () => ({ ...snapshot, peers }) }, 'gateway:4002')
  assert.match(textOf(page), / 1 of 3 found\. shop@10\.0\.0\.10 Connected gateway:4002 /)
})

test('a reader that has the page of 2,000 nodes gets only the changes', async (t) => {
  const first = await ask(controllerOf({ count: 2_000 }), { have: 'of an earlier run' })
  const view = controllerOf({ count: 2_000, down: [700] })
  const { body } = await ask(view, { have: first.headers?.['Rollcall-Page'] ?? '' })
  const parts = (JSON.parse(body) as PageChanges).map((part) =>
    Array.isArray(part) ? first.body.slice(...part) : part,
  )
  assert.equal(parts.join(''), await read(view))
  t.diagnostic(`the page has ${first.body.length} bytes, the loss of a node ${body.length}`)
  assert.ok(body.length < 3_000)
})

test('an agent remembers the pages of 16 readers', () => {
  const history = createHistory()
  const [first = '', second = ''] = Array.from({ length: 17 }, () => history('<p>a', '').version)
  assert.deepEqual(history('<p>a<p>b', second).changes, [[0, 4], '<p>b'])
  assert.equal(history('<p>a', first).changes, undefined)
})

test('the page does not wait for members that hang', async () => {
  const view = viewOf({ count: 3 })
  const survey = { ...view.survey, report: () => new Promise<never>(() => undefined), last: () => undefined }
  assert.match(await read({ ...view, survey }), /Asking the members for their connections\./)
})

test('the page says why the connections between the members are not known', async () => {
  const view = viewOf({ count: 3 })
  const survey = { ...view.survey, report: () => Promise.reject(new Error('no <way> to ask')) }
  assert.match(await read({ ...view, survey }), /no &#60;way&#62; to ask/)
})

test('an unauthorized caller gets a form for the token, or advice, and no node name', async () => {
  const view = viewOf({ count: 3 })
  for (const [reader, status, text] of [
    ['without-token', 401, /type="password"/],
    ['wrong-token', 401, /role="alert">This token does not match/],
    ['elsewhere', 403, /Set <code>agent\.token<\/code>/],
  ] as const) {
    const response = await servePage('/', view, reader)
    assert.equal(response?.status, status)
    assert.match(response.body, text)
    assert.doesNotMatch(response.body, /shop/)
  }
})
