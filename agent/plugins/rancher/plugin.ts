import { type RancherOptions, rancherOptionsSchema, readService, servicePath } from '../../../core/sources/rancher.ts'
import { outcomeOf } from '../../../core/sources/outcome.ts'
import { basenameFor } from '../../../sources/shared/basename.ts'
import { withProxyInErrors, proxyOf, viaProxy } from '../../../runtime/http/failure.ts'
import { jsonOf, refusal, send } from '../../../runtime/http/request.ts'
import type { Source } from '../../../sources/source.ts'

// 10,000 containers with labels and ports are some 15 MB.
const MAX_BYTES = 32 * 1024 * 1024

const ADVICE: Readonly<Record<number, string>> = {
  404: 'Check stack and service. A new container is listed after a moment, and one outside a service is never listed.',
}

const EMPTY_REASONS = [{ reason: 'the service has no running container' }]

/**
 * Lists the containers of a Rancher 1.x service, through Rancher's metadata service. Throws `http_<status>`, `unreachable`,
 * `timeout`, `bad_answer` and `no_service`.
 */
export const rancherSource: Source<RancherOptions> = {
  options: rancherOptionsSchema,
  async look(options, context) {
    const basename = basenameFor(options.basename, context)
    const target = `${options.url}${servicePath(options)}`
    const request = { target, timeoutMs: options.timeout, maxBytes: MAX_BYTES }
    const response = await send(request, context)
    if (response.status !== 200) throw refusal(response, { advice: ADVICE })
    const body = jsonOf(response)
    const found = withProxyInErrors(viaProxy(proxyOf(context.fetch, target)), () => readService(body, basename))
    return { source: context.source, at: response.sentAt, ...outcomeOf({ ...found, emptyReasons: EMPTY_REASONS }) }
  },
}
