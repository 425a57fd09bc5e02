// The `kubernetes` source. This file has the retry loop around reflector.ts, and falls back to polling if RBAC allows `list` but not `watch`.
// `core/sources/kubernetes-members.ts` maps objects to members.
import { describeError, RollcallError } from '../../../core/common/error.ts'
import { type Observation, withNotices } from '../../../core/model/member.ts'
import { isOlderVersion, type KubernetesOptions, kubernetesOptionsSchema } from '../../../core/sources/kubernetes.ts'
import { ownFamily } from '../../../core/sources/family.ts'
import { basenameFor } from '../../../sources/shared/basename.ts'
import { failureWaitMs } from '../../../sources/shared/rate-limit.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { backoffMs, jitter } from '../../../core/common/backoff.ts'
import { withDeadline } from '../../../runtime/with-timeout.ts'
import type { PluginContext, SourcePlugin } from '../plugin.ts'
import { createApi, missingVerb } from './api.ts'
import { createLatestQueue, type LatestQueue } from './latest-queue.ts'
import { type Cursor, WATCH_START_MS, list, BOOKMARK_MS, type Reflector, watchOnce } from './reflector.ts'
import { findNamespace, podConfig, type InClusterConfig } from './in-cluster-config.ts'

const ENDPOINTS_WARNING =
  'endpoints do not show terminating pods, so nodes reconnect to a node that has left: use resource: endpointslices'

/** The event and the code for a watch that the Role does not allow. */
const REFUSED = 'watch_refused'

/** What a test may replace: the clock, and the environment and files of the pod. */
export interface KubernetesSeams {
  readonly clock?: Clock
  readonly inCluster?: InClusterConfig
}

// The shortest time from the start of a watch to the start of the next.
const MIN_WATCH_GAP_MS = 1_000
const BASE_MS = 1_000
// The maximum backoff while the API server fails. With it, a node is back in its cluster within 5 s of the end of an outage.
const MAX_MS = 4_000
// A watch that has lasted this long has worked, so its end starts the backoff over.
const STABLE_MS = 30_000
// The default interval of a topology, for a context without one.
const INTERVAL_MS = 5_000

/**
 * Lists the nodes behind the EndpointSlices, Endpoints or Pods of one namespace. `look` lists them once. `watch` lists them and then
 * follows the changes, which arrive at once. It repeats its list only when the API server shows that nothing was missed, about once a
 * minute. With `watch: false` the response comes from the API server's cache, which may be a little behind.
 * The source makes its own connections, because the `fetch` of its context cannot be given a CA. A failure has one of the codes
 * `http_<status>`, `unreachable`, `timeout`, `bad_answer`, `tls_untrusted`, `tls_expired`, `tls_wrong_host`, `ca_unreadable`,
 * `token_unreadable`, `not_in_cluster`, `namespace_unknown`, `too_many`, `watch_cut` and `watch_ended`.
 * https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes
 */
export function createKubernetesPlugin(seams: KubernetesSeams = {}): SourcePlugin<KubernetesOptions> {
  const { clock = systemClock, inCluster = podConfig } = seams
  let hasWarned = false

  async function open(options: KubernetesOptions, context: PluginContext): Promise<Reflector> {
    if (options.resource === 'endpoints' && !hasWarned) {
      hasWarned = true
      context.log.warn({ type: 'leaving_hidden', source: context.source }, ENDPOINTS_WARNING)
    }
    const basename = basenameFor(options.basename, context)
    const namespace = await findNamespace(options, inCluster)
    const naming = { options, basename, namespace, family: ownFamily(context.self) }
    return { api: createApi({ options, namespace, context, inCluster }), naming, context, clock }
  }

  return {
    options: kubernetesOptionsSchema,
    periodMs: 2 * BOOKMARK_MS,

    async look(options, context: PluginContext) {
      const at = context.now()
      const reflector = await open(options, context)
      try {
        const { objects, resourceVersion } = await list(reflector, context.signal)
        const found = { source: context.source, at, ...objects.read() }
        // `rollcall look` should show the RBAC error that an agent's watch would get.
        const refusal = context.listenOnly && options.watch ? await tryWatch(reflector, resourceVersion) : undefined
        if (refusal === undefined) return found
        return withNotices(found, [{ kind: 'warning', code: REFUSED, message: refusal }])
      } finally {
        reflector.api.close()
      }
    },

    async *watch(options, context: PluginContext) {
      const ended = new AbortController()
      const signal = AbortSignal.any([context.signal, ended.signal])
      const queue = createLatestQueue<Observation>(signal)
      const following = followFrom(() => open(options, { ...context, signal }), { queue, context, signal, clock })
      // An error here is a bug in rollcall. End the stream, so that the error is seen.
      following.catch(() => ended.abort())
      try {
        yield* queue.read()
      } finally {
        ended.abort()
        await following
      }
    },
  }
}

interface ReflectorWatch {
  readonly queue: LatestQueue<Observation>
  readonly context: PluginContext
  readonly signal: AbortSignal
  readonly clock: Clock
}

/**
 * Whether the Role lacks the verb `watch`, which other libraries do not need. That is not a failure: the source then polls the list at each
 * interval.
 */
function isForbidden(error: unknown): boolean {
  return error instanceof RollcallError && error.code === 'http_403'
}

function describeWatchForbidden({ naming }: Reflector): string {
  return `${missingVerb('watch', naming)}, so rollcall polls at each interval instead.`
}

/** Begins a watch and ends it. Says why the API server refuses it. Throws if it fails otherwise. */
async function tryWatch(reflector: Reflector, resourceVersion: string): Promise<string | undefined> {
  const { api, context, clock } = reflector
  const limit = {
    ms: WATCH_START_MS,
    signal: context.signal,
    clock,
    expected: 'the Kubernetes watch to start',
  }
  try {
    await withDeadline((signal) => api.watch({ resourceVersion, timeoutSeconds: '1' }, signal), limit)
    return undefined
  } catch (error) {
    if (isForbidden(error)) return describeWatchForbidden(reflector)
    throw error
  }
}

/** Lists and watches until the signal. After a failure it gives a `failed` observation, waits and begins again. */
async function followFrom(
  open: () => Promise<Reflector>,
  { queue, context, signal, clock }: ReflectorWatch,
): Promise<void> {
  const { source, now, log, intervalMs = INTERVAL_MS } = context
  let isPolling = false
  let at = -Infinity
  // Two observations within one ms need different times.
  const stamp = () => (at = Math.max(at + 1, now()))
  let reflector: Reflector | undefined
  const cursor: Cursor = { resourceVersion: '', confirmedAt: -Infinity }
  let failures = 0
  let hadListed: boolean | undefined
  while (!signal.aborted) {
    const startedAt = now()
    let error: ReturnType<typeof describeError> | undefined
    try {
      reflector ??= await open()
      const why = await listAndWatch(reflector, { cursor, queue, stamp, signal })
      log.debug({ source }, why)
    } catch (thrown) {
      if (signal.aborted) break
      if (!(thrown instanceof RollcallError)) throw thrown
      if (reflector !== undefined && isForbidden(thrown) && cursor.confirmedAt >= startedAt) {
        if (!isPolling) log.warn({ type: REFUSED, source }, describeWatchForbidden(reflector))
        isPolling = true
        await clock.sleep(jitter(intervalMs, clock), signal)
        continue
      }
      error = describeError(thrown)
      queue.fail({ source, at: stamp(), outcome: 'failed', error })
    }
    // A successful list does not end the backoff, because the watch after it may fail each time. But after an outage it starts over.
    const hasListed = cursor.confirmedAt >= startedAt
    failures = hasListed !== hadListed || now() - startedAt > STABLE_MS ? 0 : failures + 1
    hadListed = hasListed
    // While only the watch keeps failing, the lists take its place, and are as frequent as those of a polled source.
    const waitMs =
      hasListed && failures > 0
        ? failureWaitMs(error ?? { code: 'watch_ended' }, { failures, intervalMs, clock })
        : (error?.retryAfterMs ?? 0) + backoffMs(failures, { baseMs: BASE_MS, maxMs: MAX_MS, clock })
    await clock.sleep(waitMs, signal)
  }
  reflector?.api.close()
}

/** Lists, and watches from there. Gives the reason why a new list is needed; throws if a request fails. */
async function listAndWatch(
  reflector: Reflector,
  { cursor, queue, stamp, signal }: Pick<ReflectorWatch, 'queue' | 'signal'> & { cursor: Cursor; stamp: () => number },
): Promise<string> {
  const { context, clock } = reflector
  const { source, now } = context
  const listedAt = stamp()
  const { objects, resourceVersion } = await list(reflector, signal)
  const heldVersion = cursor.resourceVersion
  cursor.resourceVersion = resourceVersion
  // An old replica, or a server that was restored from a backup. In the second case the next list is no older than this one, and counts.
  if (isOlderVersion(resourceVersion, heldVersion)) {
    const reason = `the API server has older data (${resourceVersion}) than before (${heldVersion}): listing again`
    context.log.warn({ type: 'source_went_back', source }, reason)
    return reason
  }
  cursor.confirmedAt = listedAt
  const publish = (at: number) => queue.publish(() => ({ source, at, holdsMs: BOOKMARK_MS, ...objects.read() }))
  publish(listedAt)

  const watching = { cursor, objects, confirm: () => publish(stamp()), signal }
  for (;;) {
    const openedAt = now()
    const why = await watchOnce(reflector, watching)
    if (why !== undefined) return why
    // The clock may have been set back.
    const watchedMs = Math.max(0, now() - openedAt)
    await clock.sleep(jitter(MIN_WATCH_GAP_MS, clock) - watchedMs, signal)
    signal.throwIfAborted()
  }
}
