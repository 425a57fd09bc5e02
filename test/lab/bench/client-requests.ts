// Records the requests that real clients send, so that a benchmark can repeat them for a cluster of any size.
import { once } from 'node:events'
import { createServer, request as forward, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { createClient, join } from '../../../clients/typescript/index.ts'
import { startClient } from '../../peers/erlang/client/erlang-client.ts'
import { createCluster, LOOPBACK } from '../../support/cluster.ts'
import { until } from '../../support/until.ts'
import { REGISTRY } from './client-lab.ts'

/** The fields of a registration or a plan request that depend on the cluster. */
interface Body {
  readonly address?: object
  readonly report?: { readonly connected: number }
  readonly connected?: readonly string[]
  readonly state?: object
}

/** A request, without the headers that depend on its server and its body. */
export interface Recorded {
  readonly method: string
  readonly query: URLSearchParams
  readonly headers: Readonly<Record<string, string>>
  readonly json: Body | undefined
}

export type ClientRequests = Record<keyof typeof KINDS, Recorded>

const KINDS = {
  list: ({ method }: Recorded) => method === 'GET',
  serviceRenewal: ({ query }: Recorded) => query.has('since'),
  nodeRenewal: ({ method, json }: Recorded) => method === 'PUT' && json?.report?.connected === 1,
  plan: ({ method, json }: Recorded) => method === 'POST' && json?.state && json.connected.length === 1,
}

/** Runs a JavaScript service and two Erlang nodes with this token until each has renewed, which takes 12 s. */
export async function recordClientRequests(token: string): Promise<ClientRequests> {
  const cluster = await createCluster()
  const served = await cluster.serve(LOOPBACK, { auth: 'local', topologies: { web: REGISTRY, services: REGISTRY } })
  const recorder = await startRecorder(served.url)
  const { url, requests } = recorder
  const service = await join({ url, token, topology: 'services', address: { host: '127.0.0.1', port: 3000 } })
  try {
    await createClient({ url, token, topology: 'services' }).members()
    for (const name of ['a@127.0.0.1', 'b@127.0.0.1']) {
      await startClient(
        await cluster.boot(name),
        `url => "${url}", token => "${token}", topology => web, register => true`,
      )
    }
    await until('a request of each kind', () => Object.values(KINDS).every((isOfKind) => requests.some(isOfKind)))
    const found = Object.entries(KINDS).map(([kind, isOfKind]) => [kind, requests.find(isOfKind)])
    return Object.fromEntries(found)
  } finally {
    await service.leave()
    await cluster.close()
    recorder.close()
  }
}

async function startRecorder(target: string) {
  const requests: Recorded[] = []

  async function relay(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, headers } = request
    const url = new URL(request.url, target)
    const body = await buffer(request)
    const lasting = Object.entries(headers).filter(([name]) => !['host', 'content-length'].includes(name))
    requests.push({
      method,
      query: url.searchParams,
      headers: Object.fromEntries(lasting) as Record<string, string>,
      json: body.length === 0 ? undefined : JSON.parse(String(body)),
    })
    const onward = forward(url, { method, headers }, (upstream) => {
      upstream.pipe(response.writeHead(upstream.statusCode, upstream.headers))
    })
    onward.on('error', () => response.destroy()).end(body)
  }

  const server = createServer((request, response) => void relay(request, response))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    close() {
      server.closeAllConnections()
      server.close()
    },
  }
}
