import { type RancherOptions, rancherOptionsSchema, readService, servicePath } from '../../../core/sources/rancher.ts'
import { outcomeOf } from '../../../core/sources/outcome.ts'
import { basenameFor } from '../../../sources/shared/basename.ts'
import type { PluginContext, SourcePlugin } from '../plugin.ts'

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
export const rancherPlugin: SourcePlugin<RancherOptions> = {
  options: rancherOptionsSchema,
  async look(options, context: PluginContext) {
    const basename = basenameFor(options.basename, context)
    const at = context.now()
    const limits = { timeoutMs: options.timeout, maxBytes: MAX_BYTES }
    const response = await context.request(`${options.url}${servicePath(options)}`, { ...limits, advice: ADVICE })
    const found = response.json((body) => readService(body, basename))
    return { source: context.source, at, ...outcomeOf({ ...found, emptyReasons: EMPTY_REASONS }) }
  },
}
