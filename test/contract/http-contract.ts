import assert from 'node:assert/strict'
import type { RequestListener } from 'node:http'
import { it, type TestContext } from 'node:test'
import { RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Clock } from '../../runtime/clock.ts'
import { openSource } from '../../agent/plugins/open.ts'
import type { Source } from '../../sources/source.ts'
import { createFakeLog } from '../support/fakes.ts'
import { serveLoopback } from '../support/loopback.ts'
import { certificateFiles, type ServerCertificate, serveTls, withoutTls } from '../support/tls-servers.ts'

export const CONTRACT_NOW = 1_700_000_000_000

/** How a source over HTTP finds its server. */
export interface HttpOptions {
  /** The option with the address. */
  readonly key: string
  /** Is added to the address. @default nothing */
  readonly path?: string
  /** The address may have credentials, a query and a fragment. Otherwise they are refused. */
  readonly takesSecrets?: boolean
  /** The other options that the source needs. */
  readonly options: Readonly<Record<string, unknown>>
}

export interface HttpContractOptions {
  readonly kind: string
  readonly http: HttpOptions
  readonly self: NodeName
  readonly load: (clock?: Clock) => Source<unknown> | Promise<Source<unknown>>
  readonly parse: (options: Record<string, unknown>) => Promise<unknown>
}

const TIMEOUT_MS = 180_000
const GOOD = ['https://a.test', 'https://a.test:8443/b/c', 'https://10.0.0.1:1', 'https://[fd00::1]:8443']
const BAD = ['a.test', 'ftp://a.test']
const SECRET = ['https://me:hunter2@a.test', 'https://a.test/?key=hunter2', 'https://a.test/#b']
const REDIRECTS = [301, 302, 303, 307, 308]
const FAILURES: readonly [certificate: ServerCertificate, ca: 'ca' | 'otherCa', code: string][] = [
  ['good', 'otherCa', 'tls_untrusted'],
  ['expired', 'ca', 'tls_expired'],
  ['elsewhere', 'ca', 'tls_wrong_host'],
]

/** The behaviour that every source over HTTP must have, whichever API it reads. Tests the source as an agent opens it. */
export function httpContract({ kind, http, self, load, parse }: HttpContractOptions): void {
  const optionsFor = (url: string, rest: object = {}) => ({
    ...http.options,
    [http.key]: `${url}${http.path ?? ''}`,
    ...rest,
  })

  async function open(options: Record<string, unknown>, clock?: Clock) {
    const config = { id: 'contract', kind, options: (await parse(options)) as Record<string, unknown> }
    const common = { topology: 'web', intervalMs: 5_000, self, log: createFakeLog(), ...(clock && { clock }) }
    return await openSource(config, { ...common, load: async () => await load(clock) })
  }

  async function codeOf(options: Record<string, unknown>): Promise<string> {
    const observation = await (await open(options)).look(new AbortController().signal)
    return observation.outcome === 'failed' ? observation.error.code : observation.outcome
  }

  const [verb, good, bad] = http.takesSecrets
    ? ['takes', [...GOOD, ...SECRET], BAD]
    : ['refuses', GOOD, [...BAD, ...SECRET]]
  it(`takes an address with http:// or https://, and ${verb} credentials, a query and a fragment in it`, async () => {
    for (const url of good) await parse({ ...http.options, [http.key]: url })
    for (const url of bad) {
      await assert.rejects(parse({ ...http.options, [http.key]: url }), (error) => {
        assert.ok(error instanceof RollcallError && error.code === 'config', String(error))
        assert.ok(error.message.includes(`.${http.key}: `), error.message)
        assert.ok(!error.message.includes('hunter2'), error.message)
        return true
      })
    }
  })

  it('follows no redirect, because it could take a token to another host', { timeout: TIMEOUT_MS }, async (t) => {
    let followed = 0
    const elsewhere = await serveLoopback(t, (_request, response) => {
      followed++
      response.end()
    })
    for (const status of REDIRECTS) {
      const { url } = await serveLoopback(t, (_request, response) => {
        response.writeHead(status, { Location: `${elsewhere.url}/` }).end()
      })
      assert.notEqual(await codeOf(optionsFor(url)), 'complete')
    }
    assert.equal(followed, 0)
  })

  it('waits as long as the server asks, in seconds or by a date, and up to one interval more', {
    timeout: TIMEOUT_MS,
  }, async (t) => {
    const { clock, waits } = createRestlessClock((ms) => (ms > 15_000 && ms <= 25_000) || ms > 500_000)
    const wanted = [() => '20', () => new Date(clock.now() + 3_600_000).toUTCString()]
    const { url } = await serveLoopback(t, (_request, response) => {
      response.writeHead(429, { 'Retry-After': wanted.shift()?.() ?? '1' }).end()
    })
    const source = await open(optionsFor(url, 'timeout' in http.options ? { timeout: '1m' } : {}), clock)
    const ended = new AbortController()
    t.after(() => ended.abort())
    let count = 0
    for await (const { outcome } of source.watch(ended.signal)) {
      assert.equal(outcome, 'failed')
      if (++count === 3) break
    }
    // A watch may already wait again when the loop ends.
    const [first = 0, second = 0] = waits
    assert.ok(first > 20_000 && first <= 25_000, waits.join(' '))
    // A date has whole seconds.
    assert.ok(second > 3_599_000 && second <= 3_605_000, waits.join(' '))
  })

  it('trusts only the CA in caFile, and sends no request to any other server', {
    timeout: TIMEOUT_MS,
    skip: withoutTls,
  }, async (t) => {
    const files = certificateFiles()
    const serve = async (t: TestContext, certificate: ServerCertificate) => await serveTls(t, certificate, refuse)
    const trusted = await serve(t, 'good')
    const code = await codeOf(optionsFor(trusted.url, { caFile: files.ca }))
    assert.ok(trusted.asked() > 0, `expected a request, got ${code}`)
    for (const [certificate, ca, expected] of FAILURES) {
      const { url, asked } = await serve(t, certificate)
      assert.equal(await codeOf(optionsFor(url, { caFile: files[ca] })), expected)
      assert.equal(asked(), 0)
    }
    assert.equal(await codeOf(optionsFor(trusted.url, { caFile: '/nonexistent' })), 'ca_unreadable')
  })

  it('refuses caFile beside http://, which would verify nothing', async () => {
    const options = { ...http.options, [http.key]: 'http://127.0.0.1', caFile: 'ca.pem' }
    await assert.rejects(parse(options), (error) => {
      assert.ok(error instanceof RollcallError && error.code === 'config', String(error))
      assert.ok(
        [`.${http.key}: `, 'https://', 'caFile'].every((fact) => error.message.includes(fact)),
        error.message,
      )
      return true
    })
  })
}

const refuse: RequestListener = (_request, response) => void response.writeHead(503).end()

/** A clock on which the sleeps that `passes` accepts pass at once. The others are deadlines, and never end. `random` returns the given values. */
export function createRestlessClock(
  passes: (ms: number) => boolean,
  chances: number[] = [],
): { clock: Clock; waits: number[] } {
  const waits: number[] = []
  let now = CONTRACT_NOW
  const clock: Clock = {
    now: () => now,
    random: () => chances.shift() ?? 1,
    async sleep(ms, signal) {
      if (signal.aborted) return
      if (passes(ms)) {
        waits.push(ms)
        now += ms
        return
      }
      const { promise, resolve } = Promise.withResolvers<void>()
      signal.addEventListener('abort', () => resolve(), { once: true })
      await promise
    },
  }
  return { clock, waits }
}
