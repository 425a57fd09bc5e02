import { spawn } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { bundle } from '../../../infra/aws/bundle.ts'
import type { Host } from '../../contract/contract.ts'

const RIC = fileURLToPath(new URL('../node_modules/aws-lambda-ric/index.mjs', import.meta.url))
const PATH_PREFIX = '/2018-06-01/runtime'
const TEXTUAL = /^(text\/|application\/(json|xml|javascript))/i

/**
 * Whether to skip the tests of Lambda: `false`, or a line that says what to install. With `PEERS=required` a missing program is an error.
 */
export function missingLambda(): string | false {
  if (existsSync(RIC)) return false
  const line = 'run npm ci in test/peers (needs cmake, g++, make, python3, autoconf, automake, libtool, xz)'
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required: ${line}`)
  return line
}

/** As {@link missingLambda}, for the packages of infra/aws. */
export function missingStack(): string | false {
  if (existsSync(new URL('../../../infra/aws/node_modules', import.meta.url))) return false
  const line = 'needs the packages of the stack: (cd infra/aws && npm ci)'
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this test ${line}`)
  return line
}

/** The service in front of Lambda. Both send events in payload format 2.0, but only one of them encodes textual bodies. */
export type Front = 'function-url' | 'http-api'

interface Invocation {
  readonly event: object
  readonly settle: (outcome: { result: unknown } | { error: unknown }) => void
}

/** A running handler and its output so far. `invoke` calls it with any event. */
export type LambdaHost = Host & {
  /** Suspends the process once it has asked for its next invocation, as Lambda does. */
  freeze: () => Promise<void>
  thaw: () => void
  logs: () => string
  invoke: (event: object) => Promise<unknown>
}

// Bundling takes seconds, so all handlers of a process share one directory.
let bundled: Promise<string> | undefined

/** The function's handler, bundled as for a deployment. */
export async function startLambda(
  environment: Record<string, string>,
  front: Front = 'function-url',
): Promise<LambdaHost> {
  bundled ??= bundleFunction()
  return await startHandler(await bundled, environment, front)
}

async function bundleFunction(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-lambda-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  await bundle(directory, fileURLToPath(new URL('handler.ts', import.meta.url)))
  return directory
}

/**
 * Runs the `handler` from the `index.mjs` of a directory in AWS's own runtime interface client. That gets its calls, one at a time, from a
 * Runtime API that this process serves: https://docs.aws.amazon.com/lambda/latest/dg/runtimes-api.html
 */
export async function startHandler(
  directory: string,
  environment: Record<string, string>,
  front: Front = 'function-url',
): Promise<LambdaHost> {
  const api = await startRuntimeApi()
  const child = spawn(process.execPath, [RIC, 'index.handler'], {
    cwd: directory,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: {
      PATH: process.env.PATH,
      AWS_LAMBDA_RUNTIME_API: api.address,
      AWS_EC2_METADATA_DISABLED: 'true',
      LAMBDA_TASK_ROOT: directory,
      _HANDLER: 'index.handler',
      AWS_LAMBDA_FUNCTION_NAME: 'rollcall',
      AWS_LAMBDA_FUNCTION_VERSION: '1',
      AWS_LAMBDA_FUNCTION_MEMORY_SIZE: '128',
      AWS_LAMBDA_LOG_GROUP_NAME: 'rollcall',
      AWS_LAMBDA_LOG_STREAM_NAME: 'rollcall',
      ...environment,
    },
  })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
  }
  const exited = once(child, 'exit')
  void exited.then(([code, signal]) => api.fail(new Error(`The runtime ended with ${signal ?? code}: ${output}`)))

  return {
    async freeze() {
      await Promise.race([api.untilIdle(), exited])
      child.kill('SIGSTOP')
    },
    thaw: () => void child.kill('SIGCONT'),
    logs: () => output,
    invoke: (event) => api.invoke(event),
    async fetch(path, init) {
      const event = await eventOf(new Request(new URL(path, 'https://lambda.test'), init), front)
      const answer = api.invoke(event)
      return responseOf((await (init?.signal ? abortable(answer, init.signal) : answer)) as Result)
    },
    async close() {
      child.kill('SIGKILL')
      await exited
      await api.close()
    },
  }
}

async function startRuntimeApi() {
  const queue: Invocation[] = []
  const running = new Map<string, Invocation>()
  let waiting: ServerResponse | undefined
  let failure: Error | undefined

  function handOver(): void {
    const [next] = queue
    if (waiting === undefined || next === undefined) return
    queue.shift()
    const id = randomUUID()
    running.set(id, next)
    waiting.writeHead(200, {
      'content-type': 'application/json',
      'Lambda-Runtime-Aws-Request-Id': id,
      'Lambda-Runtime-Deadline-Ms': String(Date.now() + 30_000),
      'Lambda-Runtime-Invoked-Function-Arn': 'arn:aws:lambda:eu-central-1:123456789012:function:rollcall',
      'Lambda-Runtime-Trace-Id': 'Root=1-00000000-000000000000000000000000',
    })
    waiting.end(JSON.stringify(next.event))
    waiting = undefined
  }

  async function settle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await json(request)
    const [, id = '', kind] = /invocation\/([^/]+)\/(response|error)$/.exec(request.url ?? '') ?? []
    running.get(id)?.settle(kind === 'response' ? { result: body } : { error: body })
    running.delete(id)
    response.writeHead(202).end('{}')
  }

  const server = createServer((request, response) => {
    if (request.url === `${PATH_PREFIX}/invocation/next`) {
      waiting = response
      server.emit('idle')
      handOver()
      return
    }
    void settle(request, response)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')

  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    async untilIdle(): Promise<void> {
      if (waiting === undefined) await once(server, 'idle')
    },
    invoke(event: object): Promise<unknown> {
      if (failure !== undefined) return Promise.reject(failure)
      return new Promise((resolve, reject) => {
        queue.push({
          event,
          settle: (outcome) => {
            if ('result' in outcome) resolve(outcome.result)
            else reject(new Error(`expected a result, got ${JSON.stringify(outcome.error)}`))
          },
        })
        handOver()
      })
    },
    fail(error: Error) {
      failure = error
      for (const { settle } of [...running.values(), ...queue]) settle({ error: error.message })
    },
    async close() {
      server.closeAllConnections()
      server.close()
      await once(server, 'close')
    },
  }
}

interface Result {
  readonly statusCode: number
  readonly headers: Record<string, string>
  readonly body: string
  readonly isBase64Encoded: boolean
}

function responseOf({ statusCode, headers, body, isBase64Encoded }: Result): Response {
  const bytes = isBase64Encoded ? Buffer.from(body, 'base64') : body
  return new Response(statusCode === 304 ? null : bytes, { status: statusCode, headers })
}

/** Payload format 2.0: https://docs.aws.amazon.com/lambda/latest/dg/urls-invocation.html#urls-payloads */
export async function eventOf(request: Request, front: Front): Promise<object> {
  const { host, pathname, searchParams, search } = new URL(request.url)
  const body = Buffer.from(await request.arrayBuffer())
  // A function URL encodes a body in base64 if its content type is binary. Content-Encoding is not documented
  // to count, so gzip with a textual type is decoded as UTF-8.
  const isBinary = front === 'http-api' || !TEXTUAL.test(request.headers.get('content-type') ?? '')
  const isBase64Encoded = isBinary && body.length > 0
  return {
    version: '2.0',
    routeKey: '$default',
    rawPath: pathname,
    rawQueryString: search.slice(1),
    headers: { host, ...Object.fromEntries(request.headers) },
    queryStringParameters: Object.fromEntries(searchParams),
    requestContext: {
      accountId: front === 'http-api' ? '123456789012' : 'anonymous',
      apiId: 'rollcall',
      domainName: host,
      domainPrefix: 'rollcall',
      http: { method: request.method, path: pathname, protocol: 'HTTP/1.1', sourceIp: '127.0.0.1', userAgent: 'test' },
      requestId: randomUUID(),
      routeKey: '$default',
      stage: '$default',
      time: '01/Jan/2026:00:00:00 +0000',
      timeEpoch: Date.UTC(2026, 0, 1),
    },
    ...(body.length > 0 && { body: body.toString(isBase64Encoded ? 'base64' : 'utf8') }),
    isBase64Encoded,
  }
}

/** When the caller disconnects, the promise rejects, but the handler continues, as on Lambda. */
function abortable<Value>(promise: Promise<Value>, signal: AbortSignal): Promise<Value> {
  return Promise.race([
    promise,
    new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
  ])
}
