// Runs a story of the loop: the real `step`, with no promises and a time that only commands move. A story is a text with commands, which are the lines
// that begin with `>`, each followed by its results. Lines that begin with `#` are comments.
//
//   > agent n1..n3 interval=1m minPeers=2   Starts the agent of the first node. Its source lists these nodes. With `by=controller` it is none of them.
//   > lists n1 n2/leaving                   What the source responds from now on. `lists fails` is an error.
//   > connect n2: fails cookie_rejected     How a call ends from now on, for one node or for all: `works`, `hangs`, `fails CODE [RETRY_AFTER]`, or
//                                           `does-nothing`. The calls are list, connect, disconnect, leave and announce.
//   > plan: fails                           Replaces `plan()` with one that throws, is `due-at TIME`, always `dials NODE`, or `works`.
//   > drop n2, > link n2, > notice n2       A connection ends or begins from outside. The peers that have a leave notice, or none.
//   > pause, > resume, > leave, > discover  The commands of an operator.
//   > restart                               The node starts again next to the same agent.
//   > restart-agent                         The agent starts again with its stored state.
//   > apart n2                              The peers for which the protocol for unreachable pairs keeps this node out, or none.
//   > 2m                                    Time passes. The last line counts the rounds, and says what is connected and whether the agent is ready.
//   > peers                                 The peers that are not simply connected, as `status` has them.
//   > delisted                              The peers that the report for a discovery function calls delisted.
//   > remarks                               What `status` says about unexpected nodes.
//   > verdicts                              What `status` and `once` conclude.
import { healthReportOf } from '../../../agent/state/health-report.ts'
import { roleOf } from '../../../agent/state/role.ts'
import { snapshotOf } from '../../../agent/state/snapshot.ts'
import { describeCause } from '../../../agent/state/ready.ts'
import { createState, factsOf } from '../../../agent/state/state.ts'
import { step } from '../../../agent/state/step.ts'
import { healthOf, whyRoundFailed } from '../../../agent/state/verdicts.ts'
import { describeUnexpectedNodes } from '../../../agent/status/sentences.ts'
import { statusOf } from '../../../agent/status/status.ts'
import { AnyCodeError } from '../../../core/common/error.ts'
import { plan } from '../../../core/plan/plan.ts'
import { parseDuration } from '../../../core/schema/duration.ts'
import { configOf, reportOf } from '../../support/fakes.ts'
import { clockText, membersOf, namesOf, policyOf, short } from '../../support/stories.ts'

/** An effect or an event, as a story shows it: `disconnect n2 (absent)`. */
interface Happening {
  at: number
  what: string
  node: string | undefined
  detail: string
}

const BEGIN = 1_700_000_000_000
// A line that repeats shows its first times, and how often it came.
const MAX_TIMES = 9
const PAIR_APART = { code: 'pair_apart', message: 'Two nodes cannot connect to each other.' }

/** Returns the story with its current results. */
export function runStory(story: string): string {
  let take
  const output = story.split('\n').flatMap((line) => {
    if (line === '' || line.startsWith('#')) return [line]
    if (!line.startsWith('> ')) return []
    const [command, ...words] = line.slice(2).split(' ')
    if (command === 'agent') take = startAgent(words)
    return [line, ...(command === 'agent' ? [] : take(command, words)).map((result) => `  ${result}`)]
  })
  return output.join('\n')
}

function startAgent(words: readonly string[]) {
  const { interval = '5s', by, ...policy } = Object.fromEntries(words.filter(isSetting).map((word) => word.split('=')))
  const intervalMs = interval === 'never' ? 0 : parseDuration(interval)
  const { config } = configOf({ dns: {} }, { intervalMs, policy: policyOf(policy) })
  let state = createState(config)
  const links = new Set<string>()
  let leaveNotices = {}
  const behaviours = new Map<string, string[]>()
  let listed = words.filter((word) => !isSetting(word))
  let [now, wakeAt, lookupAt, incarnation, rounds] = [BEGIN, Infinity, BEGIN, 1, 0]
  let hasLeft = false
  /** The calls that hang, until their deadline. */
  let hanging: { name: string; at: number; end: () => void }[] = []
  let happened: Happening[] = []

  const note = (what: string, node?: string, detail = '') => void happened.push({ at: now, what, node, detail })
  const context = () => ({ config, role: roleOf(by === 'controller'), now, random: () => 1, plan: decide })

  function decide(before, input) {
    const [how, value] = behaviours.get('plan') ?? []
    if (how === 'fails') throw new TypeError('A bug.')
    const made = plan(before, input)
    if (how === 'dials')
      return { ...made, connect: namesOf(value).map((node) => ({ node, attempt: 1, reason: 'new' })) }
    return how === 'due-at' ? { ...made, recheckAt: Number(value) } : made
  }

  function post(input): void {
    const result = step(state, input, context())
    wakeAt = result.wakeAt
    // As in the runner, a source waits until a plan has taken its observation.
    if (lookupAt === Infinity && state.observations.queued.length === 0) lookupAt = now + (intervalMs || Infinity)
    const ends = result.effects.map(perform)
    for (const end of ends) end?.()
  }

  /** Starts an effect. Returns a function that ends it, if it does so at once. */
  function perform(effect): (() => void) | undefined {
    const { type, node, purpose, event } = effect
    const endAs = (input) => (failure) => post({ type: input, node, failure })
    if (type === 'list') {
      if (purpose === 'round') rounds++
      const report = () => ({ ...reportOf([...links], leaveNotices), incarnation })
      return call(effect, undefined, (failure) => post({ type: 'listed', purpose, result: failure ?? report() }))
    }
    if (type === 'connect') return call(effect, () => links.add(node), endAs('dialled'))
    if (type === 'disconnect') return call(effect, () => links.delete(node), endAs('disconnected'))
    if (type === 'announce') return call(effect, undefined, endAs('announced'))
    if (type === 'leave') hasLeft = true
    if (type === 'leave') return call(effect, () => links.clear(), endAs('left'))
    if (type === 'continue') return () => post({ type })
    // Each plan asks to stay, which matters only after a leave.
    if (type === 'stay' && hasLeft) note('stay')
    if (type === 'stay') hasLeft = false
    if (type === 'cancel_dials') for (const each of hanging) if (each.name === 'connect') each.at = now
    if (type === 'restart_sources' || type === 'cancel_dials') note(type.replace('_', ' '))
    if (type === 'warn') note(`warning: ${effect.fields.type ?? effect.message}`, effect.fields.node)
    if (type === 'emit' && !/^(member|source)_/.test(event.type))
      note(`event ${event.type}`, event.node, detailOf(event))
    return undefined
  }

  function call({ type: name, node, reason, timeoutMs }, act, end): (() => void) | undefined {
    if (name !== 'list') note(name, node, reason && ` (${reason})`)
    const [how = 'works', code, retryAfter] = behaviours.get(`${name} ${node}`) ?? behaviours.get(name) ?? []
    if (how === 'hangs')
      return void hanging.push({ name, at: now + timeoutMs, end: () => end(failureOf('timeout', node)) })
    if (how === 'works') act?.()
    return () => end(how === 'fails' ? failureOf(code, node, parseDuration(retryAfter ?? '')) : undefined)
  }

  function lookUp(): void {
    lookupAt = Infinity
    const error = { code: 'dns_timeout', message: 'The lookup failed.' }
    const result =
      listed[0] === 'fails' ? { outcome: 'failed', error } : { outcome: 'complete', members: listed.flatMap(membersOf) }
    post({ type: 'observation', topology: 'web', observation: { source: 'dns', at: now, ...result } })
  }

  function pass(ms: number): void {
    const until = now + ms
    for (;;) {
      const next = Math.min(lookupAt, wakeAt, ...hanging.map(({ at }) => at))
      if (next > until) break
      now = Math.max(now, next)
      const ended = hanging.filter(({ at }) => at <= now)
      hanging = hanging.filter(({ at }) => at > now)
      for (const { end } of ended) end()
      if (lookupAt <= now) lookUp()
      if (wakeAt <= now) post({ type: 'timer' })
    }
    now = until
  }

  function restartAgent(): void {
    const { self, planState: saved } = state
    state = createState(config)
    hanging = []
    post({ type: 'start', self, saved })
  }

  function act(command: string, given: readonly string[]): void {
    const nodes = given.flatMap(namesOf)
    const [target, behaviour] = [command, ...given].join(' ').split(': ')
    if (behaviour !== undefined) behaviours.set(target.replace(/ (\w+)$/, ' $1@h'), behaviour.split(' '))
    else if (command === 'lists') listed = given
    else if (command === 'drop') for (const node of nodes) links.delete(node)
    else if (command === 'link') for (const node of nodes) links.add(node)
    else if (command === 'notice') leaveNotices = Object.fromEntries(nodes.map((node) => [node, 0]))
    else if (command === 'restart') incarnation++
    else if (command === 'restart-agent') restartAgent()
    else if (command === 'apart')
      post({ type: 'pair', isOut: nodes.length > 0, causes: new Map(nodes.map((node) => [node, PAIR_APART])) })
    else if (['pause', 'resume', 'leave', 'discover'].includes(command)) post({ type: command, incarnation })
    else throw new Error(`Unknown command in a story: ${command}`)
    if (['drop', 'link', 'notice', 'restart'].includes(command)) post({ type: 'changed' })
  }

  post({ type: 'start', self: by === 'controller' ? 'controller@h' : namesOf(listed[0])[0] })

  return (command: string, given: readonly string[]): string[] => {
    const snapshot = () => snapshotOf(factsOf(state, context()))
    if (command === 'peers') return describePeers(snapshot())
    if (command === 'delisted') return describeDelisted(healthReportOf('web', { snapshot: snapshot(), state, config }))
    if (command === 'remarks') return describeRemarks(snapshot())
    if (command === 'verdicts') return describeVerdicts(snapshot())
    const ms = parseDuration(command)
    happened = []
    rounds = 0
    if (ms === undefined) act(command, given)
    else pass(ms)
    const lines = describeHappenings(happened)
    if (ms === undefined) return lines
    const causes = snapshot().causes.map(describeCause)
    const connected = [...links].map(short).toSorted().join(' ') || 'none'
    const ready = causes.length === 0 ? 'ready' : `not ready: ${causes.join(' ')}`
    return [...lines, `rounds: ${rounds}; connected: ${connected}; ${ready}`]
  }
}

function isSetting(word: string): boolean {
  return word.includes('=')
}

function failureOf(code: string, node: string | undefined, retryAfterMs?: number) {
  return { thrown: new AnyCodeError(code, `No reply from ${short(node ?? 'the node')}.`, { retryAfterMs }) }
}

/** The messages about `formed` are made by the loop, so they are shown. */
function detailOf({ type, code, topology, message }): string {
  return type.endsWith('formed') ? ` (${topology}): ${message}` : code === undefined ? '' : ` (${code})`
}

/** One line for each thing that has happened, with all its times. Nodes with the same times share a line. */
function describeHappenings(happened: readonly Happening[]): string[] {
  const series = Array.from(
    Map.groupBy(happened, ({ what, node, detail }) => `${what} ${node} ${detail}`).values(),
    (all) => {
      const [first, ...later] = all.slice(0, MAX_TIMES).map(({ at }) => clockText(at - BEGIN))
      const more = all.length > MAX_TIMES ? ` … ${clockText(all.at(-1).at - BEGIN)}, ${all.length} times` : ''
      const again = later.length > 0 ? `, again at ${later.join(' ')}${more}` : ''
      return { head: `${first}  ${all[0].what}`, node: all[0].node, tail: all[0].detail + again }
    },
  )
  return Array.from(Map.groupBy(series, ({ head, tail }) => head + tail).values(), (same) => {
    const nodes = same.flatMap(({ node }) => (node === undefined ? [] : ` ${short(node)}`))
    return same[0].head + nodes.toSorted().join('') + same[0].tail
  })
}

function describeDelisted({ delisted = [] }): string[] {
  return [delisted.map(short).join(' ') || 'none']
}

function describeRemarks(snapshot): string[] {
  const remarks = describeUnexpectedNodes(statusOf(snapshot, [])).map(({ code, message }) => `${code}: ${message}`)
  return remarks.length > 0 ? remarks : ['none']
}

function describeVerdicts(snapshot): string[] {
  const { status, message } = healthOf(snapshot)
  const once = whyRoundFailed(snapshot) === undefined ? 'passes' : 'fails'
  return [`once ${once}; health is ${status}${message === undefined ? '' : `: ${message}`}`]
}

function describePeers({ peers }): string[] {
  return peers.flatMap(({ node, state, removal, lastError: error }) => {
    const failed =
      error &&
      `attempt ${error.attempt} since ${clockText(error.since - BEGIN)}: ${error.code} at ${clockText(error.at - BEGIN)}`
    const details = [removal && `${removal.step} (${removal.reason})`, failed].filter(Boolean)
    return state === 'connected' && details.length === 0
      ? []
      : [[short(node), state].join(' ') + details.map((each) => `, ${each}`).join('')]
  })
}
