// The package entry `rollcall/functions/worker`: the function as a Cloudflare Worker.
import type { Hono } from 'hono'
import { RollcallError } from '../core/common/error.ts'
import type { Bindings } from './api/context.ts'
import { buildEdgeApp, createEdgeApp, type EdgeOptions, type Env } from './hosts/edge-app.ts'
import { edgeSources } from './hosts/cloudflare/edge-sources.ts'
import { type ObjectNamespace, ownerOf, shareConfig } from './hosts/cloudflare/durable-object.ts'
import { createPlainHttpGuard } from './http/plain-http.ts'
import { statusPage } from './page/status-page.ts'
import { warmUp } from './hosts/cloudflare/warm-up.ts'

export { RegistryObject } from './hosts/cloudflare/durable-object.ts'

/** The default export of a Cloudflare Worker. */
export interface Worker {
  fetch(request: Request, env: Env, execution: Execution): Response | Promise<Response>
}

interface Execution {
  waitUntil(promise: Promise<unknown>): void
}

/** An app, and the settings that it was built from. */
interface BuiltApp {
  readonly app: Hono<{ Bindings: Bindings }>
  readonly settings: string
}

const OPTIONS: EdgeOptions = {
  loaders: edgeSources,
  stores: { 'durable-object': refuseToOpen },
  routes: { '/': statusPage },
  guardFor: (config) => createPlainHttpGuard(config, plainHttpCallerOf),
}

/**
 * Creates the Cloudflare Worker. It reads its config from the variable `ROLLCALL_CONFIG`, or without that from
 * `config`, which has the keys of rollcall.yaml. It sends DNS queries over HTTPS. A Durable Object serves each topology
 * that has a registry. That needs the `REGISTRY` binding for the class {@link RegistryObject}, which your program must
 * also export.
 *
 * @example
 * import { createWorker } from 'rollcall/functions/worker'
 *
 * export { RegistryObject } from 'rollcall/functions/worker'
 * export default createWorker()
 */
export function createWorker({ config }: { readonly config?: object | null | undefined } = {}): Worker {
  const bundledConfig = config ? JSON.stringify(config) : undefined
  shareConfig(bundledConfig)
  warmUp(OPTIONS)
  let namespace: ObjectNamespace
  // The isolate keeps one app for all requests, so that callers share the cached responses.
  let built = buildWhileLoading(bundledConfig, {
    idFromName: (name) => namespace.idFromName(name),
    get: (id) => namespace.get(id),
  })
  return {
    fetch(request, env, execution) {
      namespace = env.REGISTRY as ObjectNamespace
      const settings = settingsOf(env, bundledConfig)
      if (built?.settings !== settings) built = { app: createEdgeApp(env, optionsFor(env, bundledConfig)), settings }
      // A query belongs to the request that started it. Without `waitUntil` it would die with that request, and other callers would wait in
      // vain.
      return built.app.fetch(request, execution)
    },
  }
}

/**
 * Builds the app while the module loads, which does not count toward the CPU limit of a request. With `nodejs_compat`,
 * `process.env` already has the variables and secrets, but bindings come only with a request. The clock
 * reads 0 until then, so the app's first `metrics` line is due at once.
 */
function buildWhileLoading(bundledConfig: string | undefined, REGISTRY: ObjectNamespace): BuiltApp | undefined {
  const env: Env = { ...globalThis.process?.env, REGISTRY }
  try {
    const app = buildEdgeApp(env, optionsFor(env, bundledConfig))
    // Hono compiles its routes when it first needs one.
    app.router.match('GET', '/')
    return { app, settings: settingsOf(env, bundledConfig) }
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    // A program may pass other variables to `fetch`. If those are invalid too, the first request logs the reason.
    return undefined
  }
}

function optionsFor(env: Env, bundledConfig: string | undefined): EdgeOptions {
  return { ...OPTIONS, bundledConfig, ownerOf: (topology, config) => ownerOf(topology, config, env) }
}

/**
 * A string that changes with the config, its variables and the binding. An isolate can outlive such a change:
 * https://developers.cloudflare.com/workers/runtime-apis/bindings/#making-changes-to-bindings
 */
function settingsOf(env: Env, bundledConfig: string | undefined): string {
  const text: unknown = env.ROLLCALL_CONFIG ?? bundledConfig
  const config = String(text).replace(/\$\{(\w+)/g, (_reference, name: string) => JSON.stringify(env[name]))
  return `${env.REGISTRY !== undefined} ${config}`
}

/** Cloudflare sets this header. A call through a service binding lacks it, and crosses no public network. */
function plainHttpCallerOf({ url, headers }: Request): string | undefined {
  return url.startsWith('http:') ? (headers.get('cf-connecting-ip') ?? undefined) : undefined
}

function refuseToOpen(): never {
  throw new TypeError('only the Durable Object can open this store')
}
