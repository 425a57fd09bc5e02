import type { RequestListener } from 'node:http'

/** The parts of a container in Rancher's metadata service that matter here. */
export interface Container {
  readonly name: string
  readonly uuid?: string
  readonly state?: string
  readonly health_state?: string
  readonly ips?: readonly string[] | null
}

/** A service. `containers` is null if it has none. */
export interface Service {
  readonly name: string
  readonly containers: readonly Container[] | null
}

/** The data in the metadata service of one environment, and the service to which the caller belongs. */
export interface Environment {
  readonly stacks: readonly { readonly name: string; readonly services: readonly Service[] }[]
  readonly self?: { readonly stack: string; readonly service: string }
}

/**
 * Answers like the metadata service of Rancher 1.6. A path selects a part of the data by key, index or name, in upper or lower case. The
 * answer is JSON only if the caller accepts it, otherwise a listing. Missing data is a 404 with a JSON body, including `self` of a
 * container that the service does not know yet. https://rancher.com/docs/rancher/v1.6/en/rancher-services/metadata-service/
 */
export function metadataService({ stacks, self }: Environment): RequestListener {
  const stack = stacks.find(({ name }) => name === self?.stack)
  const service = stack?.services.find(({ name }) => name === self?.service)
  const latest = { stacks, services: stacks.flatMap(({ services }) => services), self: { stack, service } }
  return (request, response) => {
    const [version, ...path] = (request.url ?? '').split('/').slice(1)
    const keys = path.map((key) => decodeURIComponent(key.replaceAll('+', ' ')).toLowerCase())
    const found = version === 'latest' ? keys.reduce(step, latest) : undefined
    const isJson = request.headers.accept === 'application/json'
    // The default content type of a Go server for a response that looks like text.
    response.setHeader('Content-Type', 'text/plain; charset=utf-8')
    if (found !== undefined) {
      response.end(isJson ? JSON.stringify(found) : Object.keys(found as object).join('\n'))
      return
    }
    const message = version === 'latest' ? 'Not found' : 'Invalid version'
    response.writeHead(404).end(isJson ? `${JSON.stringify({ code: 404, message, type: 'error' })}\n` : `${message}\n`)
  }
}

function step(value: unknown, key: string): unknown {
  if (!Array.isArray(value)) return (value as Record<string, unknown> | null | undefined)?.[key]
  if (/^\d+$/.test(key)) return value[Number(key)]
  return value.find(({ name }: { name?: string }) => name?.toLowerCase() === key)
}
