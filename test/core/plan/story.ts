import { parseDuration } from '../../../core/schema/duration.ts'
import type { Plan } from '../../../core/plan/types.ts'
import { type ScriptedResponse, agent, type SimulatedMesh } from '../../support/rounds.ts'
import { byNumber, clockText, membersOf, namesOf, policyOf, short } from '../../support/stories.ts'

/**
 * Runs a story of the decision. A story is a text with commands, which are the lines that begin with `>`, each followed by its results.
 * Returns the same text with the current results. Lines that begin with `#` are comments. `> mesh n1..n5 sources=a,b limit=1` forms a mesh
 * that these sources list, seen by n1, with this policy. `> 2m dns: n1..n4; gossip: hears n5` lets time pass while the sources give these
 * answers. `> stop n5` and `> start n5` end and start a process. `> drop n5` and `> connect n5` close and open a connection from outside.
 * With `by=controller` the agent is not a node, and connects all others to each other. `> wake n5`: a node that was down answers again.
 * `> leave n5`: the node sends a leave notice, closes its connections and runs on. `> stay n5`: it connects, and says that it stays.
 */
export function runStory(story: string): string {
  let runner: StoryRunner | undefined
  const output = story.split('\n').flatMap((line) => {
    if (line === '' || line.startsWith('#')) return [line]
    if (!line.startsWith('> ')) return []
    const [command = '', ...words] = line.slice(2).split(' ')
    if (command === 'mesh') runner = createRunner(words)
    if (runner === undefined) throw new Error(`expected > mesh first, got ${line}`)
    const lines = command === 'mesh' ? runner.take('', []) : runner.take(command, words)
    return [line, ...(lines.length === 0 ? ['  nothing new'] : lines)]
  })
  return output.join('\n')
}

interface StoryRunner {
  readonly take: (command: string, words: readonly string[]) => string[]
}

function createRunner([members = '', ...settings]: readonly string[]): StoryRunner {
  const {
    interval = '5s',
    sources = 'dns',
    by,
    ...policy
  } = Object.fromEntries(settings.map((setting) => setting.split('=')))
  const isController = by === 'controller'
  const mesh = agent({ isController, intervalMs: parseDuration(interval) ?? 5_000, policy: policyOf(policy) })
  const nodes = namesOf(members)
  for (const node of nodes) if (node !== mesh.self) mesh.alive.add(node)
  for (let round = 0; round < 3; round++) {
    mesh.round(Object.fromEntries(sources.split(',').map((source: string) => [source, nodes])))
  }
  const begin = mesh.now
  let before: Plan = mesh.plan

  function timePasses(forMs: number, text: string): string[] {
    const lines: string[] = []
    const connected = describeLinks(mesh)
    const since = mesh.now
    for (const end = since + forMs; mesh.now < end;) {
      const elapsedMs = Math.min(mesh.intervalMs, end - mesh.now)
      const made = mesh.round(responsesOf(text, mesh.now + elapsedMs - since), elapsedMs)
      const changes = describePlan(made, before)
      before = made
      lines.push(...changes.map((each) => `  ${clockText(mesh.now - begin)}  ${each}`))
    }
    return describeLinks(mesh) === connected ? lines : [...lines, describeLinks(mesh)]
  }

  return {
    take(command, words) {
      const forMs = parseDuration(command)
      if (forMs !== undefined) return timePasses(forMs, words.join(' '))
      const nodes = words.flatMap(namesOf)
      for (const node of nodes) act(mesh, command, node)
      return [describeLinks(mesh)]
    },
  }
}

function describeLinks({ links }: SimulatedMesh): string {
  return `  connected: ${[...links].map(short).toSorted(byNumber).join(' ') || 'none'}`
}

function act({ alive, links, farewells, awake, now }: SimulatedMesh, command: string, node: string): void {
  if (!ACTIONS.includes(command)) throw new Error(`expected ${ACTIONS.join(', ')}, got ${command}`)
  if (command === 'stop') alive.delete(node)
  if (command === 'wake') awake.add(node)
  if (command === 'start' || command === 'wake' || command === 'connect') alive.add(node)
  if (command === 'leave') farewells.set(node, now)
  if (command === 'stay') farewells.delete(node)
  if (command === 'connect' || command === 'stay') links.add(node)
  else if (command !== 'start' && command !== 'wake') links.delete(node)
}

const ACTIONS = ['stop', 'start', 'drop', 'connect', 'leave', 'stay', 'wake']

/** The new parts of a plan, one line each. */
function describePlan(made: Plan, before: Plan): string[] {
  const holds = holdsOf(made)
  const output = Map.groupBy(made.events, ({ type, source, node, message }) => {
    return `${node === undefined && source !== undefined ? `${type} ${source}` : type}\n${message}`
  })
  return [
    ...[...output].map(([text, events]) => {
      const [head, message] = text.split('\n')
      const nodes = events.flatMap(({ node }) => (node === undefined ? [] : ` ${short(node)}`)).toSorted(byNumber)
      return `${head}${nodes.join('')}: ${message}`
    }),
    ...perReason('connect', made.connect),
    ...perReason('disconnect', made.disconnect),
    ...(made.leave && !before.leave ? ['leave'] : []),
    ...(isFormed(made) === isFormed(before) ? [] : [isFormed(made) ? 'formed' : 'not formed']),
    ...(holds === holdsOf(before) ? [] : [`hold ${holds || 'none'}`]),
  ]
}

function isFormed({ topologies }: Plan): boolean {
  return topologies.web?.formed === true
}

function perReason(what: string, steps: readonly { node: string; reason: string }[]): string[] {
  return [...Map.groupBy(steps, ({ reason }) => reason)].map(([reason, same]) => {
    return `${what} ${same
      .map(({ node }) => short(node))
      .toSorted(byNumber)
      .join(' ')} (${reason})`
  })
}

/** The held peers with their reasons. Peers that are being dialled, or wait for a dial, are missing, because the story shows the dials. */
function holdsOf({ hold }: Plan): string {
  return perReason(
    '',
    hold.filter(({ reason }) => !['dialling', 'backoff', 'round_full'].includes(reason)),
  )
    .map((text) => text.trim())
    .join(', ')
}

/** `dns: n1..n4; registry: fails` */
function responsesOf(text: string, elapsedMs: number): Record<string, ScriptedResponse> {
  return Object.fromEntries(
    text.split(';').map((each) => {
      const [source = '', text = ''] = each.split(': ').map((part) => part.trim())
      return [source, responseOf(text, elapsedMs)]
    }),
  )
}

/**
 * `n1..n4`, `none`, `fails`, `silent`, `some n1 n2`, `hears n1`. Options after a list: `most=8`, `holds=60s`, and `cached=2m` for one
 * answer of a cache, which is valid for 2 min from the start of the command.
 */
function responseOf(text: string, elapsedMs: number): ScriptedResponse {
  if (text === 'fails') return 'failed'
  if (text === 'silent') return 'silent'
  const words = text.split(' ').filter((word) => word !== 'none')
  const [first = '', ...rest] = words
  if (first === 'some') return { partial: rest.flatMap(namesOf) }
  if (first === 'hears') return { partial: rest.flatMap(namesOf), listens: true }
  const options = Object.fromEntries(words.filter((word) => word.includes('=')).map((word) => word.split('=')))
  const holdsMs = options.cached
    ? Math.max(0, (parseDuration(options.cached) ?? 0) - elapsedMs)
    : parseDuration(options.holds ?? '')
  return {
    names: words.filter((word) => !word.includes('=')).flatMap(membersOf),
    ...(holdsMs !== undefined && { holdsMs }),
    ...(options.most && { most: Number(options.most) }),
  }
}
