// Notices that a live service has crashed. A lost socket is only a hint, because a proxy that restarts looks the same.
// So each service has *witnesses*: a few other live members that have connected to its port once. After a hint, they
// connect again.
//
// Invariants:
// - A service counts as crashed only if its socket was lost, a witness now fails to connect, and none succeeds.
// - That ends as soon as the service renews, or a witness connects.
// - Only a member that has connected before is a witness. So a firewall, or a port without TCP, proves nothing.
// - A false hint costs two probes of each witness. At rest, nothing is sent and no timer is set.
import type { Crash } from '../../core/registry/crashes.ts'
import type { ProbeResult } from '../../core/protocol/live.ts'
import type { Log } from '../../runtime/log.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import type { Registry } from '../registry/registry.ts'
import type { Attachment } from './host-socket.ts'
import type { Sockets } from './sockets.ts'

interface WitnessParts {
  readonly registry: Registry
  readonly sockets: Sockets
  readonly log: Log
}

const WITNESSES = 3
// Sockets often open or close together, and then share one pass over all of them.
const REVIEW_MS = 10
// The pauses after a failed round of the search. A new service may not listen yet, and a candidate may not list it yet.
const PAUSES_MS = [200, 1_000, 5_000]
// The search ends after so many candidates in a row have failed. It starts anew when a witness goes.
const MAX_FAILURES = 12
// In a mass start, many candidates are slow or do not list the service yet, and that must not end the search.
const UNKNOWN_AS_FAILURE = 0.25
// A dying process, or the primary of node:cluster, can keep the port open for a moment.
const SECOND_LOOK_MS = 250
// How long the other witnesses have to connect after one has failed. They may have died with the service.
const OBJECTION_MS = 250
const RECHECK_MS = 500

/** Finds witnesses for each live service of a topology, and records a crash when they confirm one. */
export function watchForCrashes(cache: TopologyCache, parts: WitnessParts): void {
  const { sockets, log } = parts
  const { topology } = cache
  sockets.watch(topology, {
    onChange: createSearch(topology, parts),
    onLost: (lost) =>
      judge(lost, cache, parts).catch((err: unknown) => log.error({ topology, err }, 'cannot check for a crash')),
  })
}

/** Returns a function that starts a search for each socket that lacks witnesses. */
function createSearch(topology: string, { registry, sockets }: WitnessParts): () => void {
  const { clock, signal } = sockets
  const searching = new Set<string>()
  let isReviewDue = false
  let changes = 0

  function progressOf(own: Attachment): Pick<Attachment, 'witnesses' | 'failures'> {
    const witnesses = witnessesOf(own, sockets)
    return { witnesses, failures: witnesses.length < own.witnesses.length ? 0 : own.failures }
  }

  function vacanciesOf(own: Attachment): number {
    const { witnesses, failures } = progressOf(own)
    return failures >= MAX_FAILURES || registry.isGateway(own.node) ? 0 : WITNESSES - witnesses.length
  }

  function candidatesFor(serial: string): string[] {
    const own = sockets.attachmentOf(serial)
    if (own === undefined || vacanciesOf(own) === 0) return []
    const others = sockets
      .attachments(topology)
      .filter((other) => other.canProbe && other.node !== own.node && !own.witnesses.includes(other.serial))
    const takeOne = () => others.splice(Math.floor(clock.random() * others.length), 1)
    return Array.from({ length: vacanciesOf(own) }, takeOne).flatMap((taken) => taken.map((other) => other.serial))
  }

  async function tryCandidate(candidate: string, { serial, node }: Attachment): Promise<boolean> {
    const result = await sockets.probe(candidate, node)
    const own = sockets.attachmentOf(serial)
    if (own === undefined) return false
    const { witnesses, failures } = progressOf(own)
    if (result === 'open') sockets.amend(serial, { witnesses: [...witnesses, candidate], failures: 0 })
    else sockets.amend(serial, { witnesses, failures: failures + (result === 'closed' ? 1 : UNKNOWN_AS_FAILURE) })
    return result === 'open'
  }

  async function search(own: Attachment): Promise<void> {
    const changesBefore = changes
    searching.add(own.serial)
    for (const pauseMs of [0, ...PAUSES_MS]) {
      if (candidatesFor(own.serial).length === 0) break
      await clock.sleep(pauseMs, signal)
      const found = await Promise.all(candidatesFor(own.serial).map((candidate) => tryCandidate(candidate, own)))
      if (found.every(Boolean)) break
    }
    searching.delete(own.serial)
    // The reviews in between have skipped this socket.
    if (changes !== changesBefore) void review()
  }

  async function review(): Promise<void> {
    if (isReviewDue) return
    isReviewDue = true
    await clock.sleep(REVIEW_MS, signal)
    isReviewDue = false
    for (const own of sockets.attachments(topology)) {
      if (!searching.has(own.serial) && vacanciesOf(own) > 0) void search(own)
    }
  }

  return () => {
    changes++
    void review()
  }
}

/** The witnesses whose own socket is still open. */
function witnessesOf({ witnesses }: Attachment, sockets: Sockets): string[] {
  return witnesses.filter((serial) => sockets.attachmentOf(serial) !== undefined)
}

/** Follows a service from the loss of its socket until it renews, its lease ends, or no witness is left. */
async function judge(lost: Attachment, cache: TopologyCache, parts: WitnessParts): Promise<void> {
  const { registry, sockets } = parts
  const { clock, signal } = sockets
  const crash = { node: lost.node, id: lost.id, at: clock.now() }
  if (witnessesOf(lost, sockets).length === 0) return
  let verdict = await askWitnesses(lost, sockets)
  if (verdict !== 'closed') {
    await clock.sleep(SECOND_LOOK_MS, signal)
    verdict = await askWitnesses(lost, sockets)
  }
  if (verdict !== 'closed') return

  // The service may only be out of reach, and does not know that it should renew.
  let recorded: ProbeResult = 'open'
  for (;;) {
    const isNews = verdict !== 'unknown' && verdict !== recorded
    if (isNews && (await record({ ...crash, isDown: verdict === 'closed' }, cache, parts))) recorded = verdict
    await clock.sleep(RECHECK_MS, signal)
    const isOver = !registry.isSilentSince(crash) || clock.now() - crash.at > lost.ttlMs
    if (isOver || witnessesOf(lost, sockets).length === 0) return
    verdict = await askWitnesses(lost, sockets)
  }
}

/** `open` if one witness connects, and otherwise `closed` if one fails. */
async function askWitnesses(lost: Attachment, sockets: Sockets): Promise<ProbeResult> {
  const { clock, signal } = sockets
  const { promise: decided, resolve: decide } = Promise.withResolvers<unknown>()
  const results = new Set<ProbeResult>()
  await withTimeout({ ms: Infinity, clock, signal }, async (ended) => {
    async function ask(witness: string): Promise<void> {
      const result = await sockets.probe(witness, lost.node)
      results.add(result)
      if (result === 'open') decide(result)
      if (result === 'closed') void clock.sleep(OBJECTION_MS, ended).then(decide)
    }
    await Promise.race([decided, Promise.all(lost.witnesses.map(ask))])
  })
  if (results.has('open')) return 'open'
  return results.has('closed') ? 'closed' : 'unknown'
}

/** False if the store has failed. */
async function record(crash: Crash, cache: TopologyCache, { registry, log }: WitnessParts): Promise<boolean> {
  try {
    const { update } = await registry.recordCrash(crash)
    if (update !== undefined) cache.put(registry.id, update)
    // After hibernation there is no list yet, and so no push.
    if (cache.snapshot() === undefined) await cache.refresh()
    return true
  } catch (err) {
    log.warn({ topology: cache.topology, node: crash.node, err }, `cannot store whether ${crash.node} has crashed`)
    return false
  }
}
