import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Page } from 'puppeteer-core'
import { missingPrograms } from '../support/programs.ts'
import { checkScreens, refresh, shows, text, useBrowser } from './chromium.ts'
import { startClusters } from './clusters.ts'

const SCREENS = { 'a phone': { width: 390, height: 660 }, 'a desktop': { width: 1280, height: 720 } }

/** The text of the matching elements that are wholly within the window. */
function inView(page: Page, selector: string): Promise<string[]> {
  return page.$$eval(selector, (elements) =>
    elements
      .filter((element) => {
        const { top, bottom, height } = element.getBoundingClientRect()
        return height > 0 && top >= 0 && bottom <= innerHeight
      })
      .map((element) => element.innerText),
  )
}

/** Whether anything on the page has a tick, or a colour that is mostly green. */
function looksFine(page: Page): Promise<boolean> {
  return page.$$eval('body *', (elements) => {
    const styles = elements.flatMap((element) => [getComputedStyle(element), getComputedStyle(element, '::before')])
    const colours = styles.flatMap(({ color, stroke, borderTopColor }) => [color, stroke, borderTopColor])
    const hasGreen = colours.some((colour) => {
      const [red, green, blue] = colour.match(/\d+/g)?.map(Number) ?? []
      return green > red + 20 && green > blue + 20
    })
    return hasGreen || styles.some(({ content }) => content.includes('✓'))
  })
}

const notices = (page: Page, pattern: RegExp) =>
  page.waitForFunction(`${pattern}.test(document.getElementById('notice').textContent)`)

async function assertOutOfDate(page: Page): Promise<void> {
  assert.match((await inView(page, '#notice')).join(), /^Out of date/)
  assert.equal(await looksFine(page), false)
  assert.match(await page.title(), /^! out of date/)
  assert.notEqual(await page.$eval('#live', (live) => live.textContent), 'Live')
}

async function assertCurrent(page: Page): Promise<void> {
  assert.deepEqual(await inView(page, '#notice, #live'), ['Live'])
  assert.equal(await looksFine(page), true)
  assert.match(await page.title(), /^✓ connected/)
}

describe('the status page at a glance', { skip: missingPrograms('chromium'), timeout: 300_000 }, () => {
  const { open, servers } = useBrowser()

  for (const [screen, viewport] of Object.entries(SCREENS)) {
    async function openOnScreen(t, url: string, options = {}): Promise<Page> {
      const page = await open(t, url, options)
      await page.setViewport(viewport)
      return page
    }

    it(`has each topology's state on the first screen of ${screen} while all is healthy`, async (t) => {
      const page = await openOnScreen(t, (await startClusters(servers)).url)
      assert.deepEqual(await inView(page, '.overview .ok'), ['web connected, 62 members', 'jobs connected, 4 members'])
      await assertCurrent(page)
    })

    it(`has a crash in the last topology on the first screen of ${screen}, with a link to the lost node`, async (t) => {
      const { url, run } = await startClusters(servers)
      const page = await openOnScreen(t, url)
      await run({ jobs: 3 })
      await refresh(page)
      await shows(page, 'degraded')
      const states = await inView(page, '.overview li')
      assert.deepEqual(states, ['jobs degraded, 1 lost, 3 members', 'web connected, 62 members'])
      assert.match(await page.title(), /^✕ degraded/)
      await page.click('.overview .bad a')
      assert.match((await inView(page, '.members li')).join(), /jobs-4@h\s+localhost:4004, lost, last renewed/)
      await checkScreens(page)
    })

    it(`keeps a notice in view on ${screen} and shows nothing green once the server has stopped`, async (t) => {
      const { url, stop } = await startClusters(servers)
      const page = await openOnScreen(t, url, { expected: /ERR_CONNECTION_/ })
      stop()
      await page.type('#search', 'jobs')
      await notices(page, /does not respond.*search is unavailable/)
      await page.click('#pause')
      await page.evaluate('scrollTo(0, document.body.scrollHeight / 2)')
      await assertOutOfDate(page)
      const lines = await page.$$eval('header > :not([hidden])', (parts) =>
        parts.map((part) => {
          const range = document.createRange()
          range.selectNodeContents(part)
          return range.getClientRects().length
        }),
      )
      assert.deepEqual(lines, [1, 1, 1])
      await checkScreens(page)
    })

    it(`shows the match of a search in the last topology without scrolling on ${screen}`, async (t) => {
      const page = await openOnScreen(t, (await startClusters(servers)).url)
      await page.type('#search', 'localhost:4002')
      await shows(page, 'Found 1')
      assert.deepEqual(await inView(page, 'h2, .members b'), ['jobs', 'jobs-2@h'])
      await Promise.all([page.waitForNavigation(), page.click('.overview a')])
      await shows(page, 'web-1@h')
    })
  }

  it('is out of date on the return to a hidden tab, until a refresh succeeds', async (t) => {
    const { url, proxy } = await startClusters(servers)
    const page = await open(t, url)
    const hanging = Promise.withResolvers<void>()
    proxy.respond = () => hanging.promise
    // One script, so that no timer runs between the return and the reading.
    const title = await page.evaluate(`{
      const { now } = Date
      Date.now = () => now() + 60_000
      document.dispatchEvent(new Event('visibilitychange'))
      document.title
    }`)
    assert.match(title, /^! out of date/)
    await refresh(page)
    await assertOutOfDate(page)
    hanging.resolve()
    await notices(page, /^$/)
    await assertCurrent(page)
  })

  it('becomes out of date while it is paused', async (t) => {
    const page = await open(t, (await startClusters(servers)).url)
    await page.click('#pause')
    await page.evaluate('{ const { now } = Date; Date.now = () => now() + 60_000 }')
    await notices(page, /Out of date/)
    await assertOutOfDate(page)
  })

  for (const [status, type, body] of [
    [403, 'text/html', '<h1>Forbidden</h1>'],
    [403, 'application/json', '{"message":"Forbidden"}'],
    [503, 'text/html', '<main>Maintenance</main>'],
    [200, 'text/html', '<main>Log in</main>'],
  ] as const) {
    it(`treats a proxy's ${status} with ${type} as an outage, and recovers by itself`, async (t) => {
      const { url, proxy } = await startClusters(servers)
      const page = await open(t, 'about:blank', { expected: /status of [45]03/ })
      await page.evaluateOnNewDocument('window.timers = []; window.setTimeout = (run) => timers.push(run)')
      await page.goto(url)
      proxy.respond = () => new Response(body, { status, headers: { 'Content-Type': type } })
      await page.evaluate('timers.pop()()')
      await notices(page, new RegExp(`HTTP ${status}`))
      await assertOutOfDate(page)
      assert.match(await text(page), /web-1@h/)
      proxy.respond = undefined
      await page.evaluate('timers.pop()()')
      await notices(page, /^$/)
      await assertCurrent(page)
    })
  }
})
