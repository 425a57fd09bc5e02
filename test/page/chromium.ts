// What the tests of the status page in Chromium share: the browser, its servers, and the checks of a page.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { after, before, type TestContext } from 'node:test'
import type { AxeResults } from 'axe-core'
import type { Browser, Page } from 'puppeteer-core'
import { startBrowser } from '../support/browser.ts'

/** Runs a browser for the current suite. `servers` takes the functions that stop the suite's servers. */
export function useBrowser() {
  let browser: Browser
  let close: () => Promise<void>
  // The servers run until the browser is closed: a page that still loads something would write an error.
  const servers: (() => unknown)[] = []
  before(async () => {
    ;({ browser, close } = await startBrowser())
  })
  after(async () => {
    await close()
    await Promise.all(servers.map((stop) => stop()))
  })

  /** Opens a page. The test fails if the page writes an error, for example about its Content-Security-Policy. */
  async function open(t: TestContext, url: string, { expected = /^$/ } = {}): Promise<Page> {
    const page = await browser.newPage()
    const errors: string[] = []
    page.on('console', (message) => errors.push(message.text()))
    page.on('pageerror', (error) => errors.push(String(error)))
    t.after(async () => {
      await page.close()
      assert.deepEqual(
        errors.filter((text) => !expected.test(text)),
        [],
      )
    })
    await page.goto(url)
    return page
  }

  return { open, servers }
}

/** The accessibility faults that axe finds. */
export async function violations(page: Page): Promise<string[]> {
  const axe = await readFile(new URL(import.meta.resolve('axe-core/axe.min.js')), 'utf8')
  const { violations } = (await page.evaluate(`${axe}; axe.run()`)) as AxeResults
  return violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(' ')}`.slice(0, 300))
}

export const text = (page: Page) => page.evaluate('document.querySelector("main").innerText') as Promise<string>
const fits = (page: Page) => page.evaluate('document.documentElement.scrollWidth <= innerWidth')

export const shows = (page: Page, part: string) =>
  page.waitForFunction(`document.querySelector("main").innerText.includes("${part}")`)
/** Makes the page refresh itself now, by Pause and Continue. The focus stays where it is. */
export const refresh = (page: Page) => page.evaluate('document.getElementById("pause").click();'.repeat(2))

/** Asserts that the page fits on a phone and on a desktop, without a violation in either theme. */
export async function checkScreens(page: Page): Promise<void> {
  for (const [theme, width] of [
    ['light', 360],
    ['dark', 1280],
  ] as const) {
    await page.emulateMediaFeatures([{ name: 'prefers-color-scheme', value: theme }])
    await page.setViewport({ width, height: 900 })
    assert.equal(await fits(page), true, `${width} px`)
    assert.deepEqual(await violations(page), [], theme)
  }
}
