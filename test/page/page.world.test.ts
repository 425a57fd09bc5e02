import assert from 'node:assert/strict'
import { exec } from 'node:child_process'
import { createHash } from 'node:crypto'
import { networkInterfaces } from 'node:os'
import { describe, it } from 'node:test'
import { promisify } from 'node:util'
import type { StatusView } from '../../agent/status/view.ts'
import { serveHealth } from '../../agent/server/http.ts'
import { parseConfig } from '../../core/config/config.ts'
import { getRequestListener } from '@hono/node-server'
import { Hono } from 'hono'
import { createApp, pageRoutes, portableSources } from '../../functions/index.ts'
import { serveLoopback, serveSigningProxy } from '../support/loopback.ts'
import { serve } from '../../functions/node.ts'
import { createFakeLog } from '../support/fakes.ts'
import { functionOf } from '../support/function-views.ts'
import { createPlainHttpGuard } from '../../functions/http/plain-http.ts'
import { missingPrograms } from '../support/programs.ts'
import { isFull } from '../support/suites.ts'
import { controllerOf, viewOf } from '../support/page-views.ts'
import { checkScreens, refresh, shows, text, useBrowser, violations } from './chromium.ts'

const TOKEN = 'the-token-of-this-test'
const ORIGIN = { file: 'test', env: {} }
const WITH_AUTH = {
  topologies: { web: { sources: [{ static: { nodes: ['shop@10.0.0.10'] } }] } },
  auth: [{ name: 'reader', sha256: createHash('sha256').update(TOKEN).digest('hex'), verbs: ['read'] }],
}
const [outward] = Object.values(networkInterfaces()).flatMap((addresses = []) =>
  addresses.filter(({ family, internal }) => family === 'IPv4' && !internal).map(({ address }) => address),
)

describe('the status page in Chromium', { skip: missingPrograms('chromium'), timeout: 300_000 }, () => {
  const { open, servers } = useBrowser()

  async function showAgent(view: StatusView, host = '127.0.0.1'): Promise<string> {
    const token = host === '127.0.0.1' ? undefined : TOKEN
    const ended = new AbortController()
    servers.push(() => ended.abort())
    const { url } = await serveHealth(`${host}:0`, { view, signal: ended.signal, token: () => token })
    return url
  }

  async function showFunction(raw: object): Promise<string> {
    const served = await serve({ config: parseConfig(raw, ORIGIN), port: 0, log: createFakeLog() })
    servers.push(served.close)
    return served.url
  }

  for (const count of [3, 15]) {
    it(`has no violation that axe finds with ${count} nodes, and fits on every screen`, async (t) => {
      for (const broken of [false, true]) {
        await checkScreens(await open(t, await showAgent(viewOf({ count, broken }))))
      }
    })
  }

  it('of a controller has no violation with no node, with 2,000, and in a search', async (t) => {
    await checkScreens(await open(t, await showAgent(controllerOf({ count: 0 }))))
    const page = await open(t, await showAgent(controllerOf({ count: 2_000, down: [5, 6], apart: [7] })))
    await checkScreens(page)
    await page.click('[data-key=backoff] summary')
    await page.type('#search', '0.31.25')
    await shows(page, '1 of 2000 found')
    assert.deepEqual(await violations(page), [])
    assert.deepEqual(await page.evaluate('[document.activeElement.value, location.search]'), ['0.31.25', '?q=0.31.25'])
    await page.keyboard.press('Escape')
    await page.waitForSelector('[data-key=backoff]:not([open])')
  })

  it('of an empty registry has the commands that register the first node and let it leave', {
    skip: missingPrograms('curl'),
  }, async (t) => {
    const topologies = { web: { sources: [{ registry: { store: 'memory' } }] } }
    const page = await open(t, await showFunction({ topologies, auth: 'none' }))
    await checkScreens(page)
    const [register, leave] = await page.evaluate('[...document.querySelectorAll("pre")].map((pre) => pre.innerText)')
    await promisify(exec)(register)
    await refresh(page)
    await shows(page, '1 member,')
    assert.doesNotMatch(await text(page), /curl/)
    await promisify(exec)(leave)
    await refresh(page)
    await shows(page, '(leaving)')
  })

  it('keeps the focus, the scroll position and the open lists when faults appear above them', async (t) => {
    const view = { ...controllerOf({ count: 300, down: [1] }) }
    const url = await showAgent(view)
    const page = await open(t, url)
    await page.click('[data-key=backoff] summary')
    await page.click('[data-key=connected] summary')
    await page.evaluate('document.activeElement.scrollIntoView()')
    const place = `[document.activeElement.parentNode.dataset.key, Math.abs(document.activeElement.getBoundingClientRect().top) < 2,
      ...[...document.querySelectorAll("details")].map(({ open }) => open)]`
    const types: unknown[] = []
    page.on('response', (response) => types.push(response.headers()['content-type']))
    for (const apart of [[2, 3], [], [4]]) {
      Object.assign(view, controllerOf({ count: 300, down: [1], apart }))
      await refresh(page)
      await shows(page, `${299 - apart.length} of 300`)
      assert.deepEqual(await page.evaluate(place), ['connected', true, false, true, false])
    }
    assert.ok(types.includes('application/json'))
    const content = 'document.querySelector("main").textContent'
    assert.equal(await page.evaluate(content), await (await open(t, url)).evaluate(content))
  })

  it('of a function has no violation either', async (t) => {
    const nodes = Array.from({ length: 80 }, (_, index) => `jobs@10.0.0.${index}`)
    const topologies = {
      web: { sources: [{ static: { nodes: ['a@h'] } }] },
      jobs: { sources: [{ static: { nodes } }] },
    }
    const page = await open(t, await showFunction({ topologies, auth: 'none' }))
    assert.match(await text(page), /web\n.*1 member, .*jobs\n.*80 members/s)
    await checkScreens(page)
  })

  for (const count of isFull ? [3, 30, 300] : [3]) {
    it(`of a function with ${count} nodes names the one that is out, draws the mesh, and fits on every screen`, async (t) => {
      const app = await functionOf({ count, fault: 'out' })
      const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false })
      const { url } = await serveLoopback(
        { after: (stop) => servers.push(stop) },
        (request, response) => void listener(request, response),
      )
      const page = await open(t, url)
      assert.match(
        await text(page),
        /shop@10\.0\.0\.12 is out of the cluster.*0 of \d+ peers, reported 2 s ago, version 1\.2\.3/s,
      )
      assert.ok(await page.$(count === 3 ? '.ring .missing' : '.matrix .missing'))
      await checkScreens(page)
    })
  }

  it('shows markup in names, errors and events as text, and runs none of it', async (t) => {
    const evil = '"><img src=x onerror="window.hit=1"><script>window.hit=1</script>@h'
    const view = viewOf({ count: 3, broken: true })
    const at = view.now
    const error = { code: evil, message: evil }
    const nodes = [
      { node: evil, missing: [evil] },
      { node: 'b@h', error },
    ]
    const failure = { error: { ...error, at, attempt: 1, since: at }, reach: 'refuses' } as const
    const url = await showAgent({
      ...view,
      self: evil,
      outFor: [evil],
      failures: new Map([['shop@10.0.0.12', failure]]),
      survey: { ...view.survey, report: async () => ({ at, by: evil, missingConnections: 1, nodes }) },
      events: { ...view.events, recent: () => [{ type: 'dial_failed', node: evil, message: evil, at }] },
    })
    const page = await open(t, url)
    assert.ok((await text(page)).split(evil).length > 7)
    assert.equal(await page.evaluate('window.hit ?? document.querySelectorAll("img, main script").length'), 0)
  })

  it('refreshes itself, and keeps what the reader has opened', async (t) => {
    const view = viewOf({ count: 150 })
    const page = await open(t, await showAgent(view))
    await page.click('summary')
    view.outFor = ['web: no member is connected']
    await shows(page, 'no member is connected')
    assert.equal(await page.evaluate('document.querySelector("details").open'), true)
    assert.match(await page.title(), /^✕ /)
  })

  it('refreshes at the interval that its server gives, and no sooner when the reader switches tabs', async (t) => {
    const page = await open(t, 'about:blank')
    await page.evaluateOnNewDocument(`
      const timers = (window.timers = [])
      window.setTimeout = (run, ms) => timers.push({ run, ms })
      window.fetches = 0
      window.fetch = () => new Promise(() => window.fetches++)
      window.setHidden = (value) => {
        Object.defineProperty(document, 'hidden', { value, configurable: true })
        document.dispatchEvent(new Event('visibilitychange'))
      }`)
    await page.goto(await showAgent(viewOf({ count: 3 })))
    assert.deepEqual(await page.evaluate('timers.map(({ ms }) => ms)'), [5_000])
    assert.equal(await page.evaluate('setHidden(true); setHidden(false); fetches'), 0)
    assert.equal(await page.evaluate('setHidden(true); timers[0].run(); fetches'), 0)
    assert.equal(await page.evaluate('setHidden(false); fetches'), 1)
    assert.equal(await page.evaluate('setHidden(true); setHidden(false); fetches'), 1)
  })

  it('says when the agent no longer responds, and continues when it does', async (t) => {
    const page = await open(t, await showAgent(viewOf({ count: 3 })), { expected: /ERR_INTERNET_DISCONNECTED/ })
    await page.setOfflineMode(true)
    await page.waitForFunction('document.getElementById("notice").innerText.includes("does not respond")')
    await page.setOfflineMode(false)
    await page.waitForFunction('document.getElementById("live").innerText === "Live"')
  })

  for (const [host, show, wanted] of [
    ['an agent on another machine', () => showAgent(viewOf({ count: 3 }), outward), /agent\.token/],
    ['a function with auth', () => showFunction(WITH_AUTH), /read-only token/],
  ] as const) {
    it(`of ${host} says which token it wants, and keeps it for this tab only`, {
      skip: outward === undefined,
    }, async (t) => {
      const url = await show()
      const page = await open(t, url, { expected: /status of 401/ })
      assert.doesNotMatch(await text(page), /shop@/)
      assert.match(await text(page), wanted)
      assert.equal(await page.evaluate('document.activeElement.id'), 'secret')
      assert.deepEqual(await violations(page), [])
      await page.type('#secret', 'a-wrong-token')
      await page.keyboard.press('Enter')
      await page.waitForSelector('#refusal:not(:empty)')
      assert.equal(await page.evaluate('sessionStorage.length'), 0)
      await page.type('#secret', ` ${TOKEN} `)
      await page.keyboard.press('Enter')
      await shows(page, 'shop@10.0.0.10')
      const kept =
        'JSON.stringify([location.href, document.cookie, { ...localStorage }, document.documentElement.outerHTML])'
      assert.ok(!((await page.evaluate(kept)) as string).includes(TOKEN))
      await page.reload()
      await shows(page, 'shop@10.0.0.10')
      const otherTab = await open(t, url, { expected: /status of 401/ })
      assert.deepEqual(await otherTab.evaluate('[sessionStorage.length, document.forms[0].id]'), [0, 'token'])
    })
  }

  it('of a function says to rotate a token that came over plain HTTP from a public address', async (t) => {
    const config = parseConfig(WITH_AUTH, ORIGIN)
    const app = createApp({ ...config, log: createFakeLog(), guard: createPlainHttpGuard(config, () => '203.0.113.9') })
    const listener = getRequestListener((request) => app.fetch(request), { overrideGlobalObjects: false })
    const untilTheEnd = { after: (stop) => servers.push(stop) }
    const { url } = await serveLoopback(untilTheEnd, (request, response) => void listener(request, response))
    const page = await open(t, url, { expected: /status of 40[13]/ })
    await page.type('#secret', TOKEN)
    await page.keyboard.press('Enter')
    await page.waitForFunction(`document.getElementById('notice').textContent.includes('Rotate the token')`)
    assert.equal(await page.evaluate('sessionStorage.length'), 0)
  })

  it('of a function forgets a token that is refused later, and asks for another', async (t) => {
    const apps = [['read'], ['plan']].map((verbs) => {
      const config = parseConfig({ ...WITH_AUTH, auth: [{ ...WITH_AUTH.auth[0], verbs }] }, ORIGIN)
      return createApp({ ...config, log: createFakeLog() })
    })
    const listener = getRequestListener((request) => apps[0].fetch(request), { overrideGlobalObjects: false })
    const untilTheEnd = { after: (stop) => servers.push(stop) }
    const { url } = await serveLoopback(untilTheEnd, (request, response) => void listener(request, response))
    const page = await open(t, url, { expected: /status of 40[13]/ })
    await page.type('#secret', TOKEN)
    await page.keyboard.press('Enter')
    await shows(page, 'shop@10.0.0.10')
    apps.shift()
    await page.reload()
    await shows(page, 'lacks the read scope')
    assert.deepEqual(await page.evaluate('[sessionStorage.length, document.activeElement.id]'), [0, 'secret'])
  })

  it('of a function works below a base path, and behind a proxy that replaces Authorization', async (t) => {
    const { topologies, auth } = parseConfig(WITH_AUTH, ORIGIN)
    const parts = { loaders: portableSources, routes: pageRoutes, log: createFakeLog() }
    const app = createApp({ topologies, auth, basePath: '/rollcall', ...parts })
    const untilTheEnd = { after: (stop) => servers.push(stop) }
    const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false })
    const { url } = await serveLoopback(untilTheEnd, (request, response) => void listener(request, response))
    const page = await open(t, `${(await serveSigningProxy(untilTheEnd, url)).url}/rollcall`, {
      expected: /status of 401/,
    })
    await page.type('#secret', TOKEN)
    await page.keyboard.press('Enter')
    await shows(page, 'shop@10.0.0.10')
  })

  it('of a function has the host that the reader sees in its title, and no verdict without a response', async (t) => {
    const app = await functionOf({ count: 3 })
    let isDown = false
    const proxy = (request: Request) =>
      isDown
        ? new Response('Bad Gateway', { status: 502 })
        : app.request(request.url.replace(/\/\/[^/]+/, '//upstream'))
    const listener = getRequestListener(proxy, { overrideGlobalObjects: false })
    const untilTheEnd = { after: (stop) => servers.push(stop) }
    const { url } = await serveLoopback(untilTheEnd, (request, response) => void listener(request, response))
    const page = await open(t, url, { expected: /status of 502/ })
    assert.equal(await page.title(), `✓ connected: rollcall at ${new URL(url).host}`)
    isDown = true
    await page.type('#search', 'a')
    await page.waitForFunction('document.title.startsWith("! out of date")')
  })

  it('of a function that is mounted in a Hono app loads its files, and takes a token', async (t) => {
    const discovery = createApp({ ...parseConfig(WITH_AUTH, ORIGIN), basePath: '/discovery', log: createFakeLog() })
    const app = new Hono().all('/discovery/*', (c) => discovery.fetch(c.req.raw))
    const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false })
    const untilTheEnd = { after: (stop) => servers.push(stop) }
    const { url } = await serveLoopback(untilTheEnd, (request, response) => void listener(request, response))
    const page = await open(t, `${url}/discovery`, { expected: /status of 401/ })
    await page.type('#secret', TOKEN)
    await page.keyboard.press('Enter')
    await shows(page, 'shop@10.0.0.10')
  })
})
