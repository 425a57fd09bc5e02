// Explains a failed call of the public `plan` by its arguments. It runs only after the failure, so it costs a good call
// nothing, and refuses no input that works. It must not blame what `plan` tolerates, such as a Set of links: that would
// hide the real cause.
import { RollcallError } from '../common/error.ts'
import { excerpt, quoteName } from '../common/excerpt.ts'
import type { State } from './state.ts'
import type { PlanInput, PlanTopology } from './types.ts'

/** Throws `usage` for the first argument that `plan` cannot work with. */
export function checkArguments(before: State | null | undefined, input: PlanInput): void {
  if (!isObject(input)) fail('second argument', input, 'the state first, then { self, now, links, topologies }')
  const { self, now, links, topologies, outcomes, awake } = input
  const isTime = typeof now === 'number' && Number.isSafeInteger(Math.trunc(now))
  if (!isTime) fail('input.now', now, 'a number of ms, such as Date.now()')
  if (links && !links[Symbol.iterator]) fail('input.links', links, 'an array of the connected node names')
  if (!isObjectArray(outcomes ?? [])) fail('input.outcomes', outcomes, 'an array of { node, ok }')
  if (!isObject(topologies)) fail('input.topologies', topologies, 'the topologies by name, such as { web }')
  for (const [name, each] of Object.entries(topologies)) checkTopology(`input.topologies.${quoteName(name)}`, each)
  if (before?.version === 1 && !(before.topologies && before.peers)) fail('state', before, "the last plan's state")
  if (awake && !awake.has) fail('input.awake', awake, 'a Set of node names')
  if (typeof self !== 'string') fail('input.self', self, "this node's name, such as 'app@10.0.0.1'")
}

function checkTopology(path: string, topology: PlanTopology): void {
  if (!isObject(topology)) fail(path, topology, 'a topology by name: { sources, intervalMs, policy, observations }')
  const { policy, observations, mesh = 'full', sources, hosts, allow } = topology
  if (!isObject(policy)) fail(`${path}.policy`, policy, 'defaultPolicy, or a changed copy of it')
  if (mesh !== 'full' && !isObject(mesh)) fail(`${path}.mesh`, mesh, "'full', { degree } or { to }")
  const to = mesh !== 'full' && 'to' in mesh ? mesh.to : []
  for (const [name, list] of Object.entries({ sources, hosts: hosts ?? [], allow: allow ?? [], 'mesh.to': to }))
    if (!Array.isArray(list)) fail(`${path}.${name}`, list, 'an array of strings')
  if (!isObjectArray(observations))
    fail(`${path}.observations`, observations, 'an array of { source, at, outcome, members }')
  for (const [index, each] of observations.entries()) {
    const item = `${path}.observations[${index}]`
    if (each.outcome === 'failed') {
      if (!each.error) fail(`${item}.error`, each.error, '{ code, message }')
    } else if (!Array.isArray(each.members)) fail(`${item}.members`, each.members, "an array, such as [up('app@one')]")
  }
}

function isObject(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isObjectArray(value: unknown): boolean {
  return Array.isArray(value) && value.every(isObject)
}

function fail(argument: string, value: unknown, wanted: string): never {
  // `excerpt` describes JSON, so it would call each of these an empty map.
  const type = [Date, Set, Map, Promise].find((each) => value instanceof each)
  const given = type ? `a ${type.name}` : excerpt(value)
  throw new RollcallError('usage', `Invalid ${argument} for plan(): got ${given}. Pass ${wanted}.`)
}
