// Checks the arguments of the public `plan`. A JavaScript program has no types to catch `graceMs` for `grace`, or
// `hosts` inside `policy`, and a rule that is silently ignored could disconnect or dial the wrong node.
//
// Of a list that grows with the cluster, only the first entry is read. So the check takes as long for 10,000 members as
// for two.
import { RollcallError } from '../common/error.ts'
import { excerpt, quoteName } from '../common/excerpt.ts'
import type { Policy } from '../model/policy.ts'
import type { PlanInput, PlanTopology } from './types.ts'

interface Rule {
  readonly accepts: (value: unknown) => boolean
  /** What to pass instead of a value that is not accepted. */
  readonly wanted: string
}

type Rules<Key extends string = string> = Readonly<Record<Key, Rule>>

const NUMBER: Rule = { accepts: isNumber, wanted: 'a number' }
const DURATION: Rule = { accepts: isNumber, wanted: 'a number of ms' }
const TIME: Rule = { accepts: isTime, wanted: 'a number of ms, such as Date.now()' }
const STRING: Rule = { accepts: isString, wanted: 'a string' }
const STRINGS: Rule = { accepts: (value) => isArrayOf(value, isString), wanted: 'an array of strings' }
const ARRAY: Rule = { accepts: Array.isArray, wanted: 'an array' }
const BOOLEAN = oneOf(true, false)
const UNREAD: Rule = { accepts: () => true, wanted: '' }

const INPUT: Rules<keyof PlanInput> = {
  self: { accepts: isString, wanted: "this node's name, such as 'app@10.0.0.1'" },
  now: TIME,
  links: { accepts: isNames, wanted: 'an array of the connected node names' },
  topologies: { accepts: isMap, wanted: 'the topologies by name, such as { web }' },
  outcomes: optional({ accepts: isOutcomes, wanted: 'an array of { node, ok }' }),
  awake: optional({ accepts: (value) => value instanceof Set, wanted: 'a Set of node names' }),
  farewells: optional({ accepts: isMap, wanted: 'a number of ms for each node name' }),
  leaving: optional(BOOLEAN),
  isController: optional(BOOLEAN),
}

const TOPOLOGY: Rules<keyof PlanTopology | 'alert' | 'followsTtl' | 'isDefaultDisconnect'> = {
  sources: STRINGS,
  intervalMs: DURATION,
  policy: { accepts: isMap, wanted: 'defaultPolicy, or a changed copy of it' },
  observations: { accepts: (value) => isArrayOf(value, isMap), wanted: 'an array of { source, at, outcome, members }' },
  hosts: optional(STRINGS),
  allow: optional(STRINGS),
  names: optional(oneOf('erlang', 'shell-safe')),
  mesh: optional({ accepts: (value) => value === 'full' || isMap(value), wanted: "'full', { degree } or { to }" }),
  groupBy: optional(oneOf('basename')),
  // A program may spread a topology from `parseConfig`, which has these too.
  alert: UNREAD,
  followsTtl: UNREAD,
  isDefaultDisconnect: UNREAD,
}

const POLICY: Rules<keyof Policy> = {
  disconnect: oneOf('absent', 'never'),
  grace: DURATION,
  misses: NUMBER,
  budget: NUMBER,
  limit: NUMBER,
  confirm: DURATION,
  stale: DURATION,
  drain: DURATION,
  maxMembers: NUMBER,
  dialsPerRound: NUMBER,
  dialTimeout: DURATION,
  halfLife: DURATION,
  maxWait: DURATION,
  reconnect: BOOLEAN,
  minPeers: optional(NUMBER),
  readiness: oneOf('latched', 'live'),
}

const MESH_TO: Rules = {
  to: { accepts: (value) => isArrayOf(value, (each) => isString(each) || isMap(each)), wanted: 'an array of patterns' },
}
const MESH_DEGREE: Rules = { degree: NUMBER }

const MEMBERS: Rule = { accepts: Array.isArray, wanted: "an array, such as [up('app@one')]" }
const ERROR: Rule = { accepts: isMap, wanted: '{ code, message }' }
const RESPONSE: Rules = {
  source: STRING,
  at: TIME,
  outcome: oneOf('complete', 'partial', 'failed'),
  members: MEMBERS,
  error: optional(ERROR),
  holdsMs: optional(DURATION),
  most: optional(NUMBER),
  updates: optional(ARRAY),
  listens: optional(BOOLEAN),
  reason: optional(STRING),
  code: optional(STRING),
  notices: optional(ARRAY),
}
const FAILURE: Rules = { ...RESPONSE, members: optional(MEMBERS), error: ERROR }

/** Throws `usage` for the first key that `plan` does not know, and for the first value of the wrong type. */
export function checkInput(before: unknown, input: PlanInput): void {
  if (!isMap(input)) fail('second argument', input, 'the state first, then { self, now, links, topologies }')
  if (!isState(before)) fail('state', before, "the last plan's state, after JSON.parse if it is a string")
  checkFields('input', input, INPUT)
  for (const [name, topology] of Object.entries(input.topologies)) {
    checkTopology(`input.topologies.${quoteName(name)}`, topology)
  }
}

function checkTopology(path: string, topology: PlanTopology): void {
  if (!isMap(topology)) fail(path, topology, 'a topology by name: { sources, intervalMs, policy, observations }')
  checkFields(path, topology, TOPOLOGY)
  const { policy, mesh = 'full', observations } = topology
  checkFields(`${path}.policy`, policy, POLICY)
  if (mesh !== 'full') checkFields(`${path}.mesh`, mesh, 'to' in mesh ? MESH_TO : MESH_DEGREE)
  for (const [index, observation] of observations.entries()) {
    checkFields(`${path}.observations[${index}]`, observation, observation.outcome === 'failed' ? FAILURE : RESPONSE)
  }
}

function checkFields(path: string, fields: object, rules: Rules): void {
  // An unknown key comes first, because it is often the misspelled form of a missing one.
  const unknown = Object.keys(fields).find((key) => !Object.hasOwn(rules, key))
  if (unknown !== undefined) {
    throw new RollcallError(
      'usage',
      `Unknown key ${path}.${quoteName(unknown)} for plan(). ${adviceFor(unknown, rules)}`,
    )
  }
  for (const [key, { accepts, wanted }] of Object.entries(rules)) {
    const value = (fields as Record<string, unknown>)[key]
    if (!accepts(value)) fail(`${path}.${key}`, value, wanted)
  }
}

function adviceFor(key: string, rules: Rules): string {
  if (Object.hasOwn(POLICY, key)) return "Move it into the topology's policy."
  if (Object.hasOwn(TOPOLOGY, key)) return 'Move it into the topology, beside sources.'
  const known = Object.keys(rules).filter((each) => rules[each] !== UNREAD)
  return `The keys are ${known.join(', ')}.`
}

function fail(argument: string, value: unknown, wanted: string): never {
  // `excerpt` describes JSON, so it would call each of these an empty map.
  const type = [Date, Set, Map, Promise].find((each) => value instanceof each)
  const given = type ? `a ${type.name}` : excerpt(value)
  throw new RollcallError('usage', `Invalid ${argument} for plan(): got ${given}. Pass ${wanted}.`)
}

/** A state of another version is valid here: `plan` discards it, and says so. */
function isState(value: unknown): boolean {
  if (value === undefined || value === null) return true
  if (!isMap(value)) return false
  return value['version'] === 1 ? isMap(value['topologies']) && isMap(value['peers']) : isNumber(value['version'])
}

function isNames(value: unknown): boolean {
  if (!Array.isArray(value) && !(value instanceof Set)) return false
  const [first = ''] = value as Iterable<unknown>
  return isString(first)
}

function isOutcomes(value: unknown): boolean {
  if (!Array.isArray(value)) return false
  return value.slice(0, 1).every((first) => isMap(first) && isString(first['node']) && BOOLEAN.accepts(first['ok']))
}

/** Unlike a prototype, this tag is the same in every realm, such as Jest's sandbox. */
function isMap(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]'
}

function isArrayOf(value: unknown, accepts: Rule['accepts']): boolean {
  return Array.isArray(value) && value.every(accepts)
}

function isString(value: unknown): boolean {
  return typeof value === 'string'
}

function isNumber(value: unknown): boolean {
  return typeof value === 'number' && !Number.isNaN(value)
}

function isTime(value: unknown): boolean {
  return typeof value === 'number' && Number.isSafeInteger(Math.trunc(value))
}

function oneOf(...values: unknown[]): Rule {
  return { accepts: (value) => values.includes(value), wanted: values.map((value) => excerpt(value)).join(' or ') }
}

function optional({ accepts, wanted }: Rule): Rule {
  return { accepts: (value) => value === undefined || accepts(value), wanted }
}
