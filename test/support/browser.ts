import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Browser, launch } from 'puppeteer-core'

/** Starts a Chromium of its own, without any service of its maker. Ends it, and removes its files, with `close`. */
export async function startBrowser(): Promise<{ browser: Browser; close: () => Promise<void> }> {
  const userDataDir = await mkdtemp(join(tmpdir(), 'rollcall-chromium-'))
  const browser = await launch({
    executablePath: '/usr/bin/chromium',
    userDataDir,
    // Chromium refuses to run as root with its sandbox, and /dev/shm is small in containers.
    args: [
      '--no-sandbox',
      '--disable-dev-shm-usage',
      '--disable-gpu',
      '--disable-background-networking',
      '--disable-component-update',
    ],
  })
  return {
    browser,
    async close() {
      await browser.close()
      await rm(userDataDir, { recursive: true, force: true })
    },
  }
}
