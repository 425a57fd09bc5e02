import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import type { Page } from 'puppeteer-core'
import { parseConfig } from '../../core/config/config.ts'
import { createApp } from '../../functions/index.ts'
import { createFakeLog } from '../support/fakes.ts'
import { missingPrograms } from '../support/programs.ts'
import { checkScreens, refresh, shows, text, useBrowser } from './chromium.ts'
import { serveBehindProxy } from './clusters.ts'

const TOKEN = 'the-token-of-this-test'
const MEMBER = 'shop@10.0.0.10'
const CONFIG = {
  topologies: { web: { sources: [{ static: { nodes: [MEMBER] } }] } },
  auth: [{ name: 'reader', sha256: createHash('sha256').update(TOKEN).digest('hex'), verbs: ['read'] }],
}

/** Pastes into whatever has the focus, and submits. */
async function paste(page: Page, token: string): Promise<void> {
  await page.keyboard.sendCharacter(token)
  await page.keyboard.press('Enter')
}

describe('the token form', { skip: missingPrograms('chromium'), timeout: 300_000 }, () => {
  const { open, servers } = useBrowser()

  async function openForm(t) {
    const app = createApp({ ...parseConfig(CONFIG, { file: 'test', env: {} }), log: createFakeLog() })
    const { url, proxy } = await serveBehindProxy(servers, app)
    const page = await open(t, url, { expected: /status of 40[13]/ })
    await page.waitForSelector('#secret:focus')
    return { page, proxy }
  }

  async function logIn(t) {
    const opened = await openForm(t)
    await paste(opened.page, TOKEN)
    await shows(opened.page, MEMBER)
    return opened
  }

  it('names a character that a bad paste has added', async (t) => {
    const { page } = await openForm(t)
    await paste(page, `“${TOKEN}”`)
    assert.match(await text(page), /U\+201C.*position 1\./)
    await paste(page, `${TOKEN}\u200b`)
    assert.match(await text(page), /U\+200B.*position 23\./)
    await checkScreens(page)
  })

  it('replaces a wrong token with the next one', async (t) => {
    const { page } = await openForm(t)
    await page.keyboard.sendCharacter('a-wrong-token')
    await page.click('form button')
    await shows(page, 'Unknown token')
    await paste(page, TOKEN)
    await shows(page, MEMBER)
  })

  it('stays hidden during a reload, while the stored token is checked', async (t) => {
    const { page } = await logIn(t)
    await page.evaluateOnNewDocument('window.fetch = () => new Promise(() => {})')
    await page.reload()
    assert.equal(await text(page), '')
    assert.equal(await page.$eval('#live', (live) => live.textContent), 'Loading')
  })

  it('comes back when the reader has the token forgotten', async (t) => {
    const { page } = await logIn(t)
    await checkScreens(page)
    await Promise.all([page.waitForNavigation(), page.click('#forget')])
    assert.match(await text(page), /needs a token/)
    assert.equal(await page.evaluate('sessionStorage.length'), 0)
  })

  it("is not needed again after a proxy's 403", async (t) => {
    const { page, proxy } = await logIn(t)
    proxy.respond = () => new Response('<h1>Forbidden</h1>', { status: 403 })
    await refresh(page)
    await page.waitForSelector('#notice:not(:empty)')
    proxy.respond = undefined
    await page.reload()
    await shows(page, MEMBER)
  })
})
