// The cells of the usual run. The full run has each scenario in each setup.
//
// usual-cells.test.ts checks that each scenario is here, and that each setup is held to each guarantee that it keeps.
// Put a scenario under the setup that has most code of its own for it, or in which it has found a fault.
import type { Cell } from './scenario.ts'

/** The names of the scenarios, by setup. */
export const USUAL_CELLS: Readonly<Record<string, readonly string[]>> = {
  function: [
    "a night in the function's log",
    'the log of a crash with a replacement, and of a corrected cookie',
    'the log of an outage of the function, and the health of a node that cannot reach it',
    'killed node that stays listed, with a registry',
    'host without power',
    'successor of an only node without power',
    'suspend and resume, with a registry',
    'partition, with a registry',
    'half-open connection',
    'lock request that arrives with the end of its connection',
    'new node that cannot reach a member, with a registry',
    'a source omits a healthy node for longer than the long delay',
    'delisted node that keeps running, talking',
    'delisted node without rollcall',
    'delisted node that drains',
    'nodes that start together',
    'new node that dials nobody',
    'rolling deploy, with a registry',
    'rolling deploy, with a registry, talking',
    'scale to one and back',
    'scale to one and back, with a registry, talking',
    'repair while all old nodes crash',
    'firewall that rejects epmd',
    'too few nodes for minPeers',
    'partial lookups',
    'rollcall cut off',
    'restart while the function is cut off',
    'orderly restart at the start of an outage',
    'rollout with DNS polling while new nodes cannot reach the function',
    'rollout with DNS polling while new nodes cannot reach the function, talking',
    'one renewal gets a 503 with a long Retry-After',
    'the function has dead addresses',
  ],
  'function on Workers': [
    'killed node',
    'new node that dials nobody, with a registry',
    'rollcall down and restarted, with a registry',
    'restart while the function is cut off',
  ],
  'function on Lambda': [
    'nodes that start together, with a registry',
    'wrong cookie, corrected, with a registry',
    'restart while the function is cut off',
  ],
  controller: [
    'killed node that stays listed',
    'host without power before the first sync',
    'suspend and resume',
    'partition',
    'broken pair',
    'three new nodes, one cannot reach a member',
    'delisted node without rollcall, talking',
    'delisted node that drains, talking',
    'rolling deploy',
    'scale to one and back, talking',
    'scale to zero and back',
    'restart during failed lookups',
    'deploy and restart while the source is suspect',
  ],
  sidecars: [
    'killed node in a registry',
    'partition that only one side has noticed',
    'new node that cannot reach a member',
    'delisted node that keeps running',
    'rolling deploy, talking',
    'scale to one and back, with a registry',
    'two new nodes with the same wrong cookie',
    'empty lookups',
    'rollcall down and restarted',
    'restarts in turn while the function is cut off',
  ],
  cron: ['wrong cookie, corrected', 'restart during failed lookups', 'one of two sources fails'],
  'cron per node': [
    'a host that is switched off, after a leave and without one',
    'cold start',
    'failed lookups',
    'restart during failed lookups',
  ],
}

/** Whether the usual run has this cell. */
export function isUsual({ scenario, setup }: Cell): boolean {
  return USUAL_CELLS[setup.name].includes(scenario.name)
}
