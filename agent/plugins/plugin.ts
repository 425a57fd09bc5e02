// The interface that a user's plugin implements; docs/guides/plugins.md is its guide. Built-ins implement `Source` of sources/source.ts.
import type { Member, Observation } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { SourceContext } from '../../sources/source.ts'

/**
 * The result of one lookup. An array is the complete list, of node names or of members whose `status` is `up` by default. An observation can
 * also say that the list is partial, or for how long a cache may repeat it.
 */
export type PluginResult = readonly (NodeName | (Pick<Member, 'node'> & Partial<Member>))[] | Observation

/**
 * A source in a file or an npm package. The module exports it as default or as `source`, or exports a function that returns it. That function is
 * called once for each source in the config, so that each has its own state.
 *
 * @example
 * export default { look: () => ['app@10.0.0.5', 'app@10.0.0.6'] } satisfies SourcePlugin
 */
export interface SourcePlugin<Options = Record<string, unknown>> {
  /** Checks the options: `parse` returns them or throws. A zod schema fits. Without it the options are passed on unchecked. */
  readonly options?: { parse(given: unknown): Options }
  /** Queries the source once. It must throw if the query fails, because an empty list means that there are no nodes. The error's `code` is kept. */
  look?(options: Options, context: SourceContext): PluginResult | Promise<PluginResult>
  /** Yields the whole list at the start, after each change, and at least every `context.intervalMs`, until `context.signal` aborts. */
  watch?(options: Options, context: SourceContext): AsyncIterable<PluginResult>
}

/**
 * A {@link SourcePlugin} that returns only observations, so that its caller need not check for an array.
 *
 * @example
 * export default {
 *   async look(_options, { source, now }) {
 *     return { source, at: now(), outcome: 'complete', members: [{ node: 'app@10.0.0.5', status: 'up' }] }
 *   },
 * } satisfies CustomSource
 */
export interface CustomSource<Options = Record<string, unknown>> extends SourcePlugin<Options> {
  look?(options: Options, context: SourceContext): Promise<Observation>
  watch?(options: Options, context: SourceContext): AsyncIterable<Observation>
}
