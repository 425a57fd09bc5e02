// For the tests of sources: a context to query one with, and the parts of its observation.
import assert from 'node:assert/strict'
import type { Observation } from '../../core/model/member.ts'
import type { SourceContext } from '../../sources/source.ts'
import { createFakeLog } from './fakes.ts'

/** A context without a node name, whose time is 1,000 and whose signal never aborts. `rest` replaces any of that. */
export function contextOf(source: string, rest: Partial<SourceContext> = {}): SourceContext {
  return { source, signal: new AbortController().signal, now: () => 1_000, log: createFakeLog(), fetch, ...rest }
}

/** The names of the members, in their order. */
export function nodesOf({ members = [] }: Observation): string[] {
  return members.map(({ node }) => node)
}

/** The code of a failure, or else the outcome. */
export function codeOf(observation: Observation): string {
  return observation.outcome === 'failed' ? observation.error.code : observation.outcome
}

/** Asserts that the lookup failed, and returns its error. */
export function errorOf(observation: Observation) {
  return observation.outcome === 'failed' ? observation.error : unexpected('failed', observation)
}

/** Asserts that the list is partial, and returns the reason. */
export function partialReasonOf(observation: Observation): string {
  return observation.outcome === 'partial' ? observation.reason : unexpected('partial', observation)
}

function unexpected(outcome: string, observation: Observation): never {
  return assert.fail(`expected ${outcome}, got ${JSON.stringify(observation).slice(0, 500)}`)
}
