// Finds the input that the public `plan` would misread without failing, such as `disconnect: false`. A JavaScript
// program has no types to catch it. Each finding is an `input_invalid` event of the plan.
// The check reads no member and no link, so its cost depends only on the number of topologies.
import { excerpt, quoteName } from '../common/excerpt.ts'
import { defaultPolicy, type Policy } from '../model/policy.ts'
import type { PlanEvent, PlanInput, PlanTopology } from './types.ts'

/** The input to plan with, and one event for each invalid value in the caller's. */
export interface CheckedInput {
  readonly input: PlanInput
  readonly events: readonly PlanEvent[]
}

interface ValueType {
  readonly accepts: (value: unknown) => boolean
  readonly description: string
}

interface PolicyRule {
  readonly type: ValueType
  readonly governsRemoval: boolean
  readonly isOptional?: true
}

const NUMBER: ValueType = { accepts: isNumber, description: 'a number' }
const DURATION: ValueType = { accepts: isNumber, description: 'a number of ms' }
const GROUPING = oneOf('basename')

const POLICY_RULES: Readonly<Record<keyof Policy, PolicyRule>> = {
  disconnect: { type: oneOf('absent', 'never'), governsRemoval: true },
  grace: { type: DURATION, governsRemoval: true },
  misses: { type: NUMBER, governsRemoval: true },
  budget: { type: NUMBER, governsRemoval: true },
  limit: { type: NUMBER, governsRemoval: true },
  confirm: { type: DURATION, governsRemoval: true },
  stale: { type: DURATION, governsRemoval: true },
  drain: { type: DURATION, governsRemoval: true },
  maxMembers: { type: NUMBER, governsRemoval: true },
  dialsPerRound: { type: NUMBER, governsRemoval: false },
  dialTimeout: { type: DURATION, governsRemoval: false },
  halfLife: { type: DURATION, governsRemoval: false },
  maxWait: { type: DURATION, governsRemoval: false },
  reconnect: { type: oneOf(true, false), governsRemoval: false },
  minPeers: { type: NUMBER, governsRemoval: false, isOptional: true },
  readiness: { type: oneOf('latched', 'live'), governsRemoval: false },
}

/** Checks the input. If a value that governs removal is invalid, every topology gets `disconnect: 'never'`. */
export function checkInput(given: PlanInput): CheckedInput {
  const events: PlanEvent[] = []
  let mayDisconnect = true

  function report(problem: string, { governsRemoval, topology }: { governsRemoval: boolean; topology?: string }): void {
    const message = governsRemoval ? `${problem} Until then, no node is disconnected.` : problem
    events.push({ type: 'input_invalid', ...(topology !== undefined && { topology }), message })
    if (governsRemoval) mayDisconnect = false
  }

  function checkTopology(topology: string, settings: PlanTopology): PlanTopology {
    const path = `topologies.${quoteName(topology)}`
    if (!DURATION.accepts(settings.intervalMs)) {
      report(describe(`${path}.intervalMs`, settings.intervalMs, DURATION), { governsRemoval: false, topology })
    }
    if (settings.groupBy !== undefined && !GROUPING.accepts(settings.groupBy)) {
      report(describe(`${path}.groupBy`, settings.groupBy, GROUPING), { governsRemoval: false, topology })
    }
    // `plan` throws `usage` without a policy.
    if (!settings.policy) return settings
    const policy: Record<string, unknown> = { ...settings.policy }
    for (const [field, { type, governsRemoval, isOptional }] of Object.entries(POLICY_RULES)) {
      const value = policy[field]
      if (type.accepts(value)) continue
      const isUnset = value === undefined
      if (!isUnset || !isOptional)
        report(describe(`${path}.policy.${field}`, value, type), { governsRemoval, topology })
      // Any other value stays, because it may work by coercion, as `minPeers: '2'` does.
      if (isUnset || governsRemoval) policy[field] = defaultPolicy[field as keyof Policy]
    }
    return { ...settings, policy: { ...defaultPolicy, ...policy } }
  }

  if (!given.links || typeof given.links === 'string') {
    const advice = 'connected' in given ? 'Rename connected to links.' : 'Pass an array of the connected node names.'
    report(`links is ${shown(given.links)}. ${advice}`, { governsRemoval: true })
  }
  const checked = Object.entries(given.topologies).map(([name, each]) => [name, checkTopology(name, each)] as const)
  const topologies = checked.map(([name, each]) => [name, mayDisconnect ? each : withoutDisconnects(each)])
  return { input: { ...given, topologies: Object.fromEntries(topologies) }, events }
}

function withoutDisconnects(settings: PlanTopology): PlanTopology {
  return { ...settings, policy: settings.policy && { ...settings.policy, disconnect: 'never' } }
}

function describe(path: string, value: unknown, { description }: ValueType): string {
  return `${path} is ${shown(value)}. Pass ${description}.`
}

function shown(value: unknown): string {
  if (value === null) return 'null'
  return value === undefined ? 'missing' : excerpt(value)
}

function isNumber(value: unknown): boolean {
  return typeof value === 'number' && !Number.isNaN(value)
}

function oneOf(...values: unknown[]): ValueType {
  return { accepts: (value) => values.includes(value), description: values.map(shown).join(' or ') }
}
