import assert from 'node:assert/strict'
import type { DialFailure } from 'rollcall/agent'
import type { Handler, MemberNode } from 'rollcall/beam'
import { parseConfig } from 'rollcall/core'
import {
  createApp,
  createConsoleLog,
  type MembersSnapshot,
  portableSources,
  type Route,
  type RouteCaller,
  type StoreOptions,
  type TopologyCache,
} from 'rollcall/functions'

// This release added these members, and a program reads them without a check for undefined.
export const pathOf = (caller: RouteCaller): string => new URL(caller.request.url).pathname
export const nodesOf = (snapshot: MembersSnapshot): string[] => snapshot.members.map(({ node }) => node)
export const datesOf = (cache: TopologyCache): (number | undefined)[] =>
  cache.sources.map((source) => source.answeredAt())
export const firstListed = (cache: TopologyCache, node: string): number =>
  Math.min(...cache.sources.map((source) => source.listedSince(node)))
export const expireAll = (cache: TopologyCache): void => cache.sources.forEach((source) => source.expire())
export const senderHost: Handler = { info: (_message, peer) => peer.split('@')[1] }
export const lastedMs = ({ at, since }: DialFailure): number => at - since
export const halfOf = ({ timeoutMs }: StoreOptions): number => timeoutMs / 2
export function reopen(node: MemberNode): string | undefined {
  node.stay()
  return node.whereis('shop')?.node
}

const report: Route = async (caches, caller) => {
  const visible = await caller.visible()
  await Promise.all(caches.flatMap((cache) => cache.refresh() ?? []))
  const body = JSON.stringify([
    pathOf(caller),
    visible.map(({ topology }) => topology),
    caller.figures(caches).topologies.map(({ members }) => members),
    caches.flatMap((cache) => cache.askers.map(({ id }) => id)),
    caches.flatMap((cache) => cache.snapshot()?.members.map(({ node }) => node)),
    caches.flatMap(datesOf).length,
  ])
  return { status: 200, headers: {}, body }
}
const annotated: Route = async (caches: readonly TopologyCache[], { visible, figures }: RouteCaller) => {
  return { status: 200, headers: {}, body: `${caches.length} ${figures(await visible()).topologies.length}` }
}
const forwarding: Route = (caches, caller) => report(caches, caller)

const raw = { topologies: { web: { sources: [{ static: { nodes: ['app@10.0.0.1'] } }] } } }
const app = createApp({
  topologies: parseConfig(raw, { file: 'readers.ts', env: {} }).topologies,
  auth: 'none',
  log: createConsoleLog('silent'),
  loaders: portableSources,
  routes: { '/report': forwarding, '/annotated': annotated },
})
assert.deepEqual(await (await app.request('/report')).json(), [
  '/report',
  ['web'],
  [1],
  ['static'],
  ['app@10.0.0.1'],
  1,
])
assert.equal(await (await app.request('/annotated')).text(), '1 1')
