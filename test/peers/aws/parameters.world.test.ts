import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { after, before, beforeEach, describe, it } from 'node:test'
import { createHandler } from '../../../functions/lambda-host.ts'
import { withParameters } from '../../../infra/aws/parameters.ts'
import { serveLoopback } from '../../support/loopback.ts'
import { missingPrograms } from '../../support/programs.ts'
import { CREDENTIALS } from './dynamodb-table.ts'
import { eventOf, missingStack } from './lambda.ts'
import { startMoto } from './moto.ts'

const PATH = '/shop-rollcall/TOKEN_HASH'
const TOKEN = 'the-token-of-this-test'
const HASH = createHash('sha256').update(TOKEN).digest('hex')
const ENV = {
  ROLLCALL_PARAMETERS: PATH,
  ROLLCALL_CONFIG: JSON.stringify({
    log: { level: 'silent' },
    auth: [{ name: 'nodes', sha256: '${TOKEN_HASH}' }],
    topologies: { web: { sources: [{ static: { nodes: ['app@127.0.0.1'] } }] } },
  }),
}

describe('a function on Lambda with a secret in Parameter Store', {
  skip: missingStack() || missingPrograms('moto_server'),
}, () => {
  let moto
  let refreshTimeout

  before(async () => (moto = await startMoto()))
  after(() => moto.kill())
  beforeEach(async (t) => {
    await moto.reset()
    Object.assign(process.env, CREDENTIALS, { AWS_ENDPOINT_URL: moto.url, AWS_EC2_METADATA_DISABLED: 'true' })
    t.mock.timers.enable({ apis: ['Date'], now: Date.now() })
    refreshTimeout = new AbortController()
    t.mock.method(AbortSignal, 'timeout', () => refreshTimeout.signal)
  })

  async function store(Value) {
    const response = await fetch(moto.url, {
      method: 'POST',
      headers: {
        'x-amz-target': 'AmazonSSM.PutParameter',
        authorization: `AWS4-HMAC-SHA256 Credential=test/20260101/${CREDENTIALS.AWS_REGION}/ssm/aws4_request`,
      },
      body: JSON.stringify({ Name: PATH, Value, Type: 'SecureString', Overwrite: true }),
    })
    assert.equal(response.status, 200, await response.text())
  }

  async function statusFrom(handler) {
    const headers = { authorization: `Bearer ${TOKEN}` }
    const request = new Request('https://lambda.test/v1/topologies/web/members', { headers })
    const { statusCode } = await handler(await eventOf(request, 'function-url'), {})
    return statusCode
  }

  it('fails to start while the secret is missing, so the first call after it is stored succeeds', async () => {
    await assert.rejects(withParameters(createHandler, ENV), /has no \/shop-rollcall\/TOKEN_HASH.*put-parameter/)
    await store(HASH)
    assert.equal(await statusFrom(await withParameters(createHandler, ENV)), 200)
  })

  it('takes over a corrected value within 30 s, in the same instance', async (t) => {
    t.mock.method(console, 'error', () => {})
    await store('not a hash')
    const handler = await withParameters(createHandler, ENV)
    assert.equal(await statusFrom(handler), 503)
    await store(HASH)
    t.mock.timers.tick(30_000)
    assert.equal(await statusFrom(handler), 200)
  })

  it('keeps its cache and its reports while the value is unchanged', async (t) => {
    await store(HASH)
    const create = t.mock.fn(createHandler)
    const handler = await withParameters(create, ENV)
    t.mock.timers.tick(30_000)
    assert.equal(await statusFrom(handler), 200)
    assert.equal(create.mock.callCount(), 1)
  })

  it('keeps serving, with one warning each time, if the secret is deleted or the store hangs', async (t) => {
    const warn = t.mock.method(console, 'warn', () => {})
    await store(HASH)
    const handler = await withParameters(createHandler, ENV)
    await moto.reset()
    const hanging = await serveLoopback(t, () => refreshTimeout.abort())
    for (const { url } of [moto, hanging]) {
      process.env.AWS_ENDPOINT_URL = url
      t.mock.timers.tick(30_000)
      assert.deepEqual([await statusFrom(handler), await statusFrom(handler)], [200, 200])
    }
    const warnings = warn.mock.calls.map((call) => call.arguments[0])
    assert.match(warnings.join('\n'), /^.*previous values.*has no.*\n.*previous values.*Cannot read.*$/)
  })
})
