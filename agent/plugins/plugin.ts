// The interface that a plugin implements: a user's, and the built-in Kubernetes, Rancher and gossip plugins. adapter.ts
// runs all of them, and docs/guides/plugins.md is the guide.
import type { Member, Observation } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Source, SourceContext } from '../../sources/source.ts'

/**
 * The result of one lookup. An array is the complete list, of node names or of members whose `status` is `up` by default. An observation can
 * also say that the list is partial, or for how long a cache may repeat it.
 */
export type PluginResult = readonly (NodeName | (Pick<Member, 'node'> & Partial<Member>))[] | Observation

/** What an agent passes to a plugin: this node's name, a signal, the log, and an HTTP client with limits. */
export interface PluginContext extends SourceContext {
  /**
   * Sends an HTTP request with a timeout and a size limit. It follows no redirect, and keeps the tokens in `headers`
   * out of every message. Throws `http_<status>` unless the status is 2xx, and polling then honours `Retry-After`.
   * Also throws `timeout`, `unreachable`, `tls_…`, and `bad_answer` for a response that is too large.
   */
  readonly request: (url: string | URL, options?: PluginRequestOptions) => Promise<PluginResponse>
}

/** The options of `request`. */
export interface PluginRequestOptions {
  /** @default 'GET' */
  readonly method?: string
  /** @default Accept: application/json */
  readonly headers?: Readonly<Record<string, string>>
  /** JSON text, unless `headers` have another Content-Type. */
  readonly body?: string
  /** How long the whole response may take, in ms. @default 10000 */
  readonly timeoutMs?: number
  /** The largest body, in bytes after decompression. @default 8 MiB */
  readonly maxBytes?: number
  /** What the user should check after an error response, by status. @default 'Check url.' */
  readonly advice?: Readonly<Record<number, string>>
  /** @default the context's `signal` */
  readonly signal?: AbortSignal
  /** @default the context's `fetch` */
  readonly fetch?: typeof fetch
}

/** A successful response to `request`, with its whole body. */
export interface PluginResponse {
  readonly status: number
  readonly headers: Headers
  readonly text: string
  /** Parses the body, and passes it through `read`, if given. Throws `bad_answer` if it is not JSON. */
  readonly json: <Body = unknown>(read?: (body: unknown) => Body) => Body
}

/**
 * A source in a file or an npm package. The module exports it as default or as `source`, or exports a function that returns it. That function is
 * called once for each source in the config, so that each has its own state. It gets an `AbortSignal` as
 * `this.signal`, which aborts when rollcall no longer uses that instance.
 *
 * @example
 * export default { look: () => ['app@10.0.0.5', 'app@10.0.0.6'] } satisfies SourcePlugin
 */
export interface SourcePlugin<Options = Record<string, unknown>>
  extends Pick<Source<Options>, 'periodMs' | 'listenMs'> {
  /** Checks the options: `parse` returns them or throws. A zod schema fits. Without it the options are passed on unchecked. */
  readonly options?: { parse(given: unknown): Options }
  /** Queries the source once. It must throw if the query fails, because an empty list means that there are no nodes. The error's `code` is kept. */
  look?(options: Options, context: PluginContext): PluginResult | Promise<PluginResult>
  /** Yields the whole list at the start, after each change, and at least every `context.intervalMs`, until `context.signal` aborts. */
  watch?(options: Options, context: PluginContext): AsyncIterable<PluginResult>
  /**
   * Tells others that this node leaves the cluster. It has 2 s, and the node leaves even if it fails. A running watch
   * must then stop announcing the node. If the node restarts, the agent calls the plugin's factory again.
   */
  leave?(options: Options, context: PluginContext): unknown
}

/** Another name for {@link SourcePlugin}. */
export type CustomSource<Options = Record<string, unknown>> = SourcePlugin<Options>
