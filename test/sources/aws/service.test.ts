import assert from 'node:assert/strict'
import { test } from 'node:test'
import { explainAwsError } from '../../../sources/aws/errors.ts'
import { createAwsService } from '../../../sources/aws/service.ts'
import { serveLoopback } from '../../support/loopback.ts'
import { until } from '../../support/until.ts'
import { contextOf } from '../../support/observations.ts'

test('a request of the SDK for credentials, which has no signal, ends in time: it would keep the process alive', async (t) => {
  let open = 0
  const sts = await serveLoopback(t, ({ socket }) => {
    open++
    socket.once('close', () => open--)
  })
  const { hostname, port } = new URL(sts.url)
  const request = { method: 'POST', protocol: 'http:', hostname, port: Number(port), path: '/', headers: {} }
  const service = createAwsService({
    variable: 'EC2',
    env: {},
    open: async ({ requestHandler }) => ({
      config: { systemClockOffset: 0 },
      authenticate: () => requestHandler.handle(request),
    }),
  })
  const call = {
    operation: 'DescribeInstances',
    send: (client: { authenticate: () => Promise<object> }) => client.authenticate(),
  }
  const options = { region: 'eu-west-1', basename: 'app', timeout: 100 }
  await assert.rejects(service(call, options, contextOf('ec2')), { code: 'timeout' })
  // On a busy machine the time may be over before the server has seen the request.
  await until('the connection to end', () => open === 0)
})

test('an unknown error is blamed on AWS only if its status says so', () => {
  const explain = (httpStatusCode: number) =>
    explainAwsError(
      { name: 'InvalidParameterValue', $metadata: { httpStatusCode } },
      { call: 'DescribeInstances', now: 0 },
    )
  assert.match(explain(503).message, /error at AWS/)
  assert.match(explain(429).message, /Raise interval/)
  const { code, message } = explain(400)
  assert.equal(code, 'http_400')
  assert.match(message, /InvalidParameterValue.*Check the source's options/)
})
