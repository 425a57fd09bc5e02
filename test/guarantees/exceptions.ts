// Where a setup cannot keep a guarantee. docs/which-setup.md shows this table, and a test compares the two.
import type { Checks } from './checks.ts'

export interface Exception {
  readonly guarantee: string
  /** `function` includes all its platforms, such as `function on Lambda`. */
  readonly setups: readonly string[]
  readonly reason: string
  /** The checks that the suite omits for these setups. */
  readonly checks: readonly (keyof Checks)[]
  /** The scenarios in which it omits them. By default, all. */
  readonly scenarios?: readonly string[]
}

export const EXCEPTIONS: readonly Exception[] = [
  {
    guarantee: 'Recovery',
    setups: ['function on Workers', 'function on Lambda'],
    reason:
      'Without a registry there is no long poll or renewal, and each request is billed, so a node at rest plans once a minute. A listed node that has no client, and so dials nobody, waits that long',
    checks: ['promptMesh'],
    scenarios: ['new node that dials nobody'],
  },
  {
    guarantee: 'No harm',
    setups: ['sidecars', 'cron per node'],
    reason:
      'They do not coordinate their dials. If several nodes join together and one cannot reach a member, `global` can disconnect that member',
    checks: ['noHarm'],
    scenarios: ['three new nodes, one cannot reach a member'],
  },
  {
    guarantee: 'No harm',
    setups: ['cron per node'],
    reason:
      'Jobs cannot agree on which node of a broken pair stays out. In each run that dials both at once, `global` disconnects both again',
    checks: ['oneStaysOut'],
  },
  {
    guarantee: 'Peers at the start',
    setups: ['sidecars', 'cron', 'cron per node'],
    reason: 'Nothing in the node waits for rollcall, so the application starts first',
    checks: ['peersAtStart', 'noneStartedApart'],
  },
  {
    guarantee: 'True reports',
    setups: ['function', 'sidecars', 'cron per node'],
    reason:
      'With a registry, nodes that are cut off from the function lose their leases. The health reports them as lost, but the status of the other nodes shows a scale-down',
    checks: ['notFine'],
    scenarios: ['partition, with a registry'],
  },
  {
    guarantee: 'True reports',
    setups: ['function on Workers', 'function on Lambda'],
    reason:
      "Without a registry, each instance sees only the reports that it has received, so the health is often `unknown`, or up to 90 s behind. Each node's own status is true",
    // With several instances, the checks ask only the nodes. workerd runs one instance, unlike Cloudflare.
    checks: [],
  },
  {
    guarantee: 'True reports',
    setups: ['sidecars', 'cron per node'],
    reason:
      'An application that keeps sending would undo `rollcall leave`, so with a registry the command runs after the node has stopped. It then warns that the node is not running',
    checks: ['quietSince'],
    scenarios: ['rolling deploy, with a registry, talking', 'scale to one and back, with a registry, talking'],
  },
  {
    guarantee: 'True reports',
    setups: ['cron', 'cron per node'],
    reason: 'A job does not wait for `global` after a node has returned, so it does not report a sync that hangs then',
    checks: ['syncedOrReported'],
    scenarios: ['lock request that arrives with the end of its connection'],
  },
  {
    guarantee: 'Readiness causes no outage',
    setups: ['function'],
    reason:
      "If the only node's host or epmd dies with it, its successor cannot tell that from a firewall. It is unready until the sources drop the old node: up to 42 s with a registry",
    // No check asserts a time.
    checks: [],
  },
  {
    guarantee: 'Readiness causes no outage',
    setups: ['cron', 'cron per node'],
    reason: 'Nothing runs between jobs to answer a readiness probe, so no node is held back',
    checks: ['ready', 'notReady'],
  },
]

/** The name of a setup without its platform. */
export function withoutPlatform(setup: string): string {
  return setup.replace(/ on .*/, '')
}

interface CellName {
  readonly setup: string
  readonly scenario: string
}

export function exceptionsOf(cell: CellName): Exception[] {
  const names = new Set([cell.setup, withoutPlatform(cell.setup)])
  return EXCEPTIONS.filter(
    ({ setups, scenarios = [cell.scenario] }) =>
      setups.some((name) => names.has(name)) && scenarios.includes(cell.scenario),
  )
}

/** Returns the checks without those that do not apply to a setup in a scenario. */
export function withExceptions(checks: Checks, cell: CellName): Checks {
  const omitted = exceptionsOf(cell).flatMap((exception) => exception.checks)
  return { ...checks, ...Object.fromEntries(omitted.map((name) => [name, async () => {}])) }
}
