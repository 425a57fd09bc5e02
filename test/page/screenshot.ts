// npm run screenshot [-- FILE]
// Takes the quickstart's picture: the status page of a real discovery function with five Erlang nodes, one of which has
// a wrong cookie. The cluster is the demo's, so it has its own epmd and listens on loopback only.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { createClient } from '../../clients/typescript/index.ts'
import { type Cluster, createCluster, FUNCTION } from '../../demo/cluster.ts'
import { startBrowser } from '../support/browser.ts'
import { missingPrograms } from '../support/programs.ts'
import { until } from '../support/until.ts'

const DEFAULT_FILE = join(import.meta.dirname, '../../docs/status-page.webp')
const CONNECTED = ['ada', 'bob', 'cyd', 'dee']
const OUT = 'eve'
// About the width of a README on GitHub, so that the text keeps its size. The scale is for high-density screens.
const VIEWPORT = { width: 840, height: 1200, deviceScaleFactor: 2 }
const INSET_PX = 4
// The picture is in the package, which has a size budget.
const WEBP_QUALITY = 80

// Chromium leaves its temporary files if it is killed, so everything goes into one directory.
const scratch = mkdtempSync(join(tmpdir(), 'rollcall-'))
process.env.TMPDIR = scratch
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => exit(128 + constants.signals[signal]))
}

try {
  const [file = DEFAULT_FILE] = parseArgs({ allowPositionals: true }).positionals
  await saveScreenshot(file)
  exit(0)
} catch (error) {
  console.error((error as Error).message)
  exit(1)
}

/** The cluster and Puppeteer kill their processes in `exit` listeners. The files go last, when nothing writes them. */
function exit(code: number): never {
  process.once('exit', () => rmSync(scratch, { recursive: true, force: true, maxRetries: 5 }))
  process.exit(code)
}

async function saveScreenshot(file: string): Promise<void> {
  const missing = missingPrograms('erl', 'chromium')
  if (missing) throw new Error(`The screenshot ${missing}`)
  const cluster = await createCluster([...CONNECTED, OUT])
  try {
    const image = await capture(await startDegraded(cluster))
    writeFileSync(file, image)
    console.log(`Saved ${file} (${Math.round(image.length / 1000)} kB)`)
  } finally {
    await cluster.end()
  }
}

/** Returns the URL of the discovery function, once it knows which node is out and why. */
async function startDegraded(cluster: Cluster): Promise<string> {
  console.log('Compiling the Erlang client...')
  const failure = await cluster.compileClient()
  if (failure !== undefined) throw new Error(`Cannot compile the Erlang client: ${failure}`)

  console.log('Starting the discovery function and the nodes...')
  cluster.startFunction()
  await until('the discovery function', () => {
    const { url, pid } = cluster.functionStatus()
    return url !== undefined || pid === undefined
  })
  const { url } = cluster.functionStatus()
  if (url === undefined) throw new Error(`The discovery function did not start: ${cluster.endOf(FUNCTION)}`)
  for (const name of CONNECTED) cluster.start(name)
  cluster.start(OUT, { cookie: 'wrong' })
  await waitForVerdict(cluster, url)
  return url
}

/** Also waits for the report of every node, so that each run gives the same picture. */
async function waitForVerdict(cluster: Cluster, url: string): Promise<void> {
  const client = createClient({ url, topology: 'demo' })
  let verdict = ''
  let stopped: string | undefined

  async function hasSettled(): Promise<boolean> {
    stopped = (await cluster.listNodes()).find(({ pid }) => pid === undefined)?.name
    if (stopped !== undefined) return true
    const { status, message, reasons, members } = await client.health()
    const { sources } = await client.members()
    verdict = `${status}: ${message}`
    return (
      status === 'degraded' &&
      reasons.every(({ code, error }) => code === 'node_out' && error === 'cookie_rejected') &&
      members.every(({ report }) => report?.missing?.every(({ code }) => code === 'cookie_rejected')) &&
      sources.every(({ outcome }) => outcome === 'complete')
    )
  }

  await until(`${OUT} to be out with cookie_rejected`, hasSettled, { intervalMs: 500, hint: () => verdict })
  if (stopped !== undefined) throw new Error(`The node ${stopped} stopped: ${cluster.endOf(stopped)}`)
  console.log(verdict)
}

/** Returns the page's verdict, mesh and sources, as WebP. */
async function capture(url: string): Promise<Uint8Array> {
  const { browser, close } = await startBrowser()
  try {
    console.log('Opening the status page in Chromium...')
    const page = await browser.newPage()
    await page.setViewport(VIEWPORT)
    await page.emulateMediaFeatures([{ name: 'prefers-color-scheme', value: 'light' }])
    await page.goto(url)
    const boxOf = (selector: string) => page.$eval(selector, (element) => element.getBoundingClientRect().toJSON())
    const { x, y, width } = await boxOf('section:has(.verdict.bad)')
    const sources = await boxOf('section > .rows')
    // Inside the section's border, which would otherwise be open at the bottom.
    const clip = {
      x: x + INSET_PX,
      y: y + INSET_PX,
      width: width - 2 * INSET_PX,
      height: sources.bottom - y - INSET_PX,
    }
    return await page.screenshot({ type: 'webp', quality: WEBP_QUALITY, clip })
  } finally {
    await close()
  }
}
