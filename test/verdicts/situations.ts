// Runs the rows of situations.yaml. Time passes in ticks, and each setup is a function that takes one tick.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { parse } from 'yaml'
import { up } from '../../core/model/member.ts'
import { parseDuration } from '../../core/schema/duration.ts'

export const SELF = 'app@10.0.0.1'
export const TICK_MS = 5_000
export const SITUATIONS = parse(readFileSync(new URL('situations.yaml', import.meta.url), 'utf8'))
/** The error of a dial, by the state of the peer. */
export const CODES = {
  refusing: 'cookie_rejected',
  stopped: 'not_registered',
  closed: 'epmd_unreachable',
  silent: 'epmd_unreachable',
  replaced: 'wrong_node',
}

const BEGIN = 1_800_000_000_000
const PEER = /^(-|(connected|refusing|stopped|closed|silent|hanging|replaced)( delisted)?)$/

/** The world at each tick of a situation. */
export function* ticksOf({ history, ttl = '0s', register = true }) {
  let now = BEGIN
  for (const [index, period] of history.entries()) {
    const [, duration, states, event] = /^(\w+): ([^;]+)(?:; (empty|failing|partial|restart))?$/.exec(period)
    const peers = states.split(', ').flatMap(readPeer)
    const own = register ? [SELF] : []
    const listed = event === 'empty' ? [] : [...own, ...peers.filter((peer) => peer.isListed).map((peer) => peer.node)]
    const partial = event === 'partial' && { outcome: event, reason: 'truncated' }
    for (let passed = 0; passed < parseDuration(duration); passed += TICK_MS) {
      yield {
        now,
        peers,
        connected: peers.filter(({ state }) => state === 'connected').map(({ node }) => node),
        observation: event === 'failing' ? failure(now) : { ...response(listed, now, parseDuration(ttl)), ...partial },
        restarts: event === 'restart' && passed === 0,
        isLastPeriod: index === history.length - 1,
      }
      now += TICK_MS
    }
  }
}

function readPeer(text: string, index: number) {
  assert.match(text, PEER)
  const [state, delisted] = text.split(' ')
  return state === '-' ? [] : { node: `app@10.0.0.${index + 2}`, state, isListed: !delisted }
}

function failure(at: number) {
  return { source: 'dns', at, outcome: 'failed', error: { code: 'dns_timeout', message: 'No response.' } }
}

/** A resolver counts the TTL down. */
function response(nodes: string[], at: number, ttlMs: number) {
  const holdsMs = ttlMs && ttlMs - ((at - BEGIN) % ttlMs)
  return { source: 'dns', at, outcome: 'complete', members: nodes.map(up), holdsMs }
}

/** Runs a situation. `take` returns the verdicts after one tick, by setup. */
export async function assertVerdicts(situation, take): Promise<void> {
  const actual = {}
  for (const tick of ticksOf(situation)) {
    for (const [setup, verdicts] of Object.entries(await take(tick))) {
      if (situation.registry && !isOfNode(setup)) continue
      const warns = tick.isLastPeriod && (verdicts.warns || actual[setup]?.warns === true)
      actual[setup] = { ...verdicts, warns }
    }
  }
  const expected = Object.keys(actual).map((setup) => [setup, expectedOf(situation, setup)])
  assert.deepEqual(actual, Object.fromEntries(expected))
}

function expectedOf(situation, setup: string) {
  const { ready, fine, warns } = { ...situation.expect, ...situation[setup] }
  return isOfNode(setup) ? { ready, fine, warns } : { fine, warns }
}

function isOfNode(setup: string): boolean {
  return setup === 'sidecar' || setup === 'client'
}
