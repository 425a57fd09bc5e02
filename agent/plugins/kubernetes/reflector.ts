// List and watch, like the Reflector of client-go: list all objects, then watch from the list's resource version and apply each event to the store.
// Invariant: the store is reported as current only at a list, an event or a bookmark. An open connection proves nothing, because a dead watch looks
// like a quiet one. After two bookmark periods of silence the objects are listed again.
import { RollcallError } from '../../../core/common/error.ts'
import { excerpt } from '../../../core/common/excerpt.ts'
import type { KubernetesNaming } from '../../../core/sources/kubernetes-members.ts'
import type { SourceContext } from '../../../sources/source.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { jitter } from '../../../core/common/backoff.ts'
import { withDeadline, withTimeout } from '../../../runtime/with-timeout.ts'
import { type Api, CHECK_PROXIES } from './api.ts'
import { createObjectStore, type ObjectStore } from './object-store.ts'

/** What is needed to list and watch one resource. */
export interface Reflector {
  readonly api: Api
  readonly naming: KubernetesNaming
  readonly context: SourceContext
  readonly clock: Clock
}

/**
 * The maximum time between two bookmarks, in ms. The API server sends a bookmark once a minute if anything in the cluster has changed. A
 * quarter of a minute is for its jitter.
 */
export const BOOKMARK_MS = 75_000

// 100 slices have 10,000 endpoints. With 500, as in client-go, a list of 5,000 pods would take 40 MB more memory.
const PAGE_SIZE = 100
// A faulty server could send pages without end.
const MAX_PAGES = 500
// The shortest watch of client-go. A watch is not authorized again while it lasts, so a longer one would hide a lost permission for longer.
const WATCH_MS = 300_000
/** How long the API server may take to begin a watch, in ms. */
export const WATCH_START_MS = 15_000
// A watch that ends earlier and gave no event did not work.
const SHORT_MS = 2_500

/** Where a watch continues. */
export interface Cursor {
  /** Empty before the first list. */
  resourceVersion: string
  /** When the API server last showed that the objects are up to date, in ms since the Unix epoch. */
  confirmedAt: number
}

/** A watch that keeps objects up to date. */
export interface Watching {
  readonly cursor: Cursor
  readonly objects: ObjectStore
  /** Called whenever the API server shows that the objects are up to date. */
  readonly confirm: () => void
  readonly signal: AbortSignal
}

/**
 * Runs one watch to its end. Gives the reason if the next watch cannot continue from there; throws if the watch failed. Only events and
 * bookmarks show that the objects are up to date. The API server accepts a watch from any version: it answers 200 and then says that the
 * version is too old, or it says nothing because its data was restored from an older backup.
 */
export async function watchOnce({ api, context, clock }: Reflector, watching: Watching): Promise<string | undefined> {
  const { cursor, objects, confirm, signal } = watching
  const { now, log, source } = context
  const seconds = Math.round(jitter(WATCH_MS, clock) / 1_000)
  const openedAt = now()
  let hasEvents = false
  let failure: RollcallError | undefined

  /** How long to wait for the next event, in ms. Never longer than two bookmark periods, even if the clock was set back. */
  const idleLimitMs = () => Math.min(2 * BOOKMARK_MS, cursor.confirmedAt + 2 * BOOKMARK_MS - now())

  async function read(child: AbortSignal): Promise<void> {
    const query = { resourceVersion: cursor.resourceVersion, timeoutSeconds: String(seconds) }
    const within = (ms: number, expected: string) => ({ ms, expected, signal: child, clock })
    const head = within(WATCH_START_MS, 'the Kubernetes watch to start')
    const events = (await withDeadline(() => api.watch(query, child), head))[Symbol.asyncIterator]()
    for (;;) {
      const wait = within(idleLimitMs(), 'an event or a bookmark from Kubernetes')
      const { done, value: event } = await withDeadline(() => events.next(), wait)
      if (done) return
      if (event.type === 'error') {
        const message = `The Kubernetes watch failed with status ${event.status}: ${excerpt(event.message, 200)}.`
        throw new RollcallError(`http_${event.status}`, message)
      }
      if (event.type === 'set') objects.set(event.object)
      if (event.type === 'deleted') objects.delete(event.name)
      cursor.resourceVersion = event.resourceVersion
      cursor.confirmedAt = now()
      hasEvents = true
      confirm()
    }
  }

  try {
    await withTimeout({ ms: Infinity, signal, clock }, read)
  } catch (error) {
    if (signal.aborted || !(error instanceof RollcallError)) throw error
    failure = error
  }
  if (idleLimitMs() <= 0) return 'watch silent for too long, listing again'
  // The API server keeps only the changes of the last minutes. This error comes as a status or as an event.
  if (failure?.code === 'http_410') return 'watch expired, listing again'
  const hasWorked = hasEvents || now() - openedAt >= SHORT_MS
  if (hasWorked && (failure === undefined || failure.code === 'watch_cut')) {
    if (failure !== undefined) log.debug({ source, err: failure }, 'watch interrupted')
    return undefined
  }
  if (failure !== undefined) throw failure
  const message = `The Kubernetes watch ended immediately instead of after ${seconds} s. ${CHECK_PROXIES}`
  throw new RollcallError('watch_ended', message)
}

/** Reads the whole list, page by page. If the list expires between two pages, it is read once more, in one piece. */
export async function list(
  { api, naming, context }: Reflector,
  signal: AbortSignal,
): Promise<{ objects: ObjectStore; resourceVersion: string }> {
  const first = naming.options.watch ? undefined : { resourceVersion: '0' }
  for (let limit: string | undefined = String(PAGE_SIZE); ; limit = undefined) {
    const objects = createObjectStore(naming)
    let next = ''
    try {
      for (let pages = 0; pages < MAX_PAGES; pages++) {
        const position = next === '' ? first : { continue: next }
        const page = await api.list({ ...(limit !== undefined && { limit }), ...position }, signal)
        for (const object of page.items) objects.set(object)
        next = page.next
        if (next === '') return { objects, resourceVersion: page.resourceVersion }
      }
      throw new RollcallError('bad_answer', `The Kubernetes list has more than ${MAX_PAGES} pages.`)
    } catch (error) {
      const isOld = error instanceof RollcallError && error.code === 'http_410'
      if (!isOld || next === '' || limit === undefined) throw error
      context.log.debug({ source: context.source }, 'list expired between two pages')
    }
  }
}
