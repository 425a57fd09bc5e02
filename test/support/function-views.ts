// Discovery functions for the tests of the page. A test chooses only which connections are missing.
import { pageRoutes } from '../../functions/hosts/host-routes.ts'
import { setUp } from '../functions/registry/registry-app.ts'
import { apart, reportOf, WHOLE, type Wiring } from './reports.ts'

/** The faults of a cluster, by name. */
export const FAULTS = {
  none: () => WHOLE,
  out: (nodes: string[]) => apart([[nodes[2]]], { code: 'cookie_rejected', unexpected: true }),
  split: (nodes: string[]) =>
    apart([nodes.slice(0, nodes.length * 0.4)], { code: 'epmd_unreachable', unexpected: true }),
} satisfies Record<string, (nodes: string[]) => Wiring>

/**
 * A function whose nodes have reported a fault for a while. The last `oldClients` of them send no report, and none has
 * heard of the `newcomer`.
 */
export async function functionOf({ count, fault = 'none', oldClients = 0, newcomer = '' }) {
  const { app, clock, put } = setUp({ routes: pageRoutes })
  const nodes = Array.from({ length: count }, (_, index) => `shop@10.0.${index >> 6}.${(index % 64) + 10}`).sort()
  const wiring = FAULTS[fault](nodes)
  const reports = nodes.map((node, index) => (index < count - oldClients ? reportOf(node, nodes, wiring) : undefined))
  // A registry's list is partial for its first 30 s.
  for (let round = 0; round < 4; round++) {
    clock.pass(12_000)
    for (const [index, node] of nodes.entries())
      await put(node, { id: '1', meta: { zone: 'a' }, report: reports[index] })
  }
  if (newcomer) await put(newcomer, { id: '1' })
  clock.pass(2_000)
  return app
}
