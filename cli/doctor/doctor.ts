// `rollcall doctor`: finds out why a node is not connected, and changes nothing. The checks run in groups, each printed as it finishes: config, agent,
// then for a sidecar the local node, sources and peers, or for a controller the sources and every listed node. Nodes are probed over short-lived hidden
// connections (node.ts). docs/guides/troubleshooting.md lists the results, and tests reproduce each of them.
import { styleText } from 'node:util'
import { type BeamConfig, type Config, isController } from '../../core/config/config.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { checkAgent } from './agent.ts'
import { type CheckContext, type CheckResult, failed, passed, warned } from './check.ts'
import { checkListedNodes } from './listed-nodes.ts'
import { checkNode } from './node.ts'
import { checkPeers } from './peers.ts'
import { describeSources, querySourcesForCheck, planFromScratch } from './sources.ts'
import { describeStart, type StartHelp } from './start-help.ts'
import { securityWarningsOf } from '../../agent/config/security-warnings.ts'
import { isLongName } from '../../beam/name-kind.ts'
import { unnamedIn } from '../../agent/state/facts.ts'
import { findControl } from '../shared/find-control.ts'
import { type CommonOptions, loadNodeConfig } from '../shared/load-config.ts'
import { printJson, printLines } from '../shared/print.ts'
import { readStatus } from '../shared/running-agent.ts'

/** The results of one group of checks. */
interface CheckGroup {
  readonly group: 'config' | 'agent' | 'node' | 'sources' | 'peers' | 'nodes'
  readonly results: readonly CheckResult[]
  /** How to start the nodes that cannot join a cluster as they are. */
  readonly start?: StartHelp | undefined
}

const SIGNS = { ok: ['√', 'green'], warning: ['!', 'yellow'], error: ['×', 'red'] } as const

/** Prints the results of all checks. Returns 1 if any is an error. */
export async function doctor(options: CommonOptions): Promise<number> {
  const groups: CheckGroup[] = []
  for await (const found of runChecks(options, showProgress)) {
    groups.push(found)
    if (!options.json) printGroup(found)
  }
  const checks = groups.flatMap(({ group, results }) => results.map((result) => ({ group, ...result })))
  const count = (wanted: CheckResult['status']) => checks.filter(({ status }) => status === wanted).length
  const start = groups.find((found) => found.start)?.start
  if (options.json) printJson({ ok: count('error') === 0, checks, ...(start && { start }) })
  else printLines([`errors: ${count('error')}, warnings: ${count('warning')}`])
  return count('error') === 0 ? 0 : 1
}

/** Runs the checks, and yields each group when it is done. `onProgress` is told what is checked next. */
export async function* runChecks(
  options: CommonOptions,
  onProgress: (what: string) => void,
): AsyncGenerator<CheckGroup> {
  let opened: Awaited<ReturnType<typeof loadNodeConfig>>
  try {
    opened = await loadNodeConfig({ logLevel: 'silent', ...options })
  } catch (error) {
    yield { group: 'config', results: [failed(error)] }
    return
  }
  const { config, log } = opened
  yield { group: 'config', results: describeConfig(config, options.config) }

  onProgress('querying the agent')
  const location = { config, file: options.config }
  let cause: unknown
  const running = await readStatus(location).catch((error: unknown) => {
    cause = error
    return undefined
  })
  const context: CheckContext = { ...location, env: process.env, log, running }
  yield { group: 'agent', results: await checkAgent(context, { control: findControl(config, options.config), cause }) }

  const { distribution } = config
  if (distribution !== undefined && 'beam' in distribution && distribution.beam.mode === 'controller') {
    yield* runControllerChecks({ ...context, beam: distribution.beam }, onProgress)
    return
  }
  onProgress('querying the node and the sources, for at most 30 s')
  const [lookup, { results, links }] = await Promise.all([querySourcesForCheck(context), checkNode(context)])
  yield { group: 'node', results }

  if ('results' in lookup) {
    yield { group: 'sources', results: lookup.results }
    return
  }
  const { topologies } = lookup
  const decided = planFromScratch(topologies, { config, links: links ?? [] })
  yield { group: 'sources', results: describeSources(topologies, decided) }

  onProgress(`dialling ${decided.connect.length} nodes, for at most a minute`)
  yield { group: 'peers', results: await checkPeers(decided, { ...context, links }) }
}

/** The checks for a controller. It has no local node, so every listed node is checked instead. */
async function* runControllerChecks(
  context: CheckContext & { readonly beam: BeamConfig },
  onProgress: (what: string) => void,
): AsyncGenerator<CheckGroup> {
  onProgress('querying the sources, for at most 30 s')
  const lookup = await querySourcesForCheck(context)
  if ('results' in lookup) {
    yield { group: 'sources', results: lookup.results }
    return
  }
  const { topologies } = lookup
  const decided = planFromScratch(topologies, { config: context.config, links: [] })
  yield { group: 'sources', results: describeSources(topologies, decided) }

  const unnamed = unnamedIn(Object.values(topologies).flatMap(({ observations }) => observations))
  onProgress(`querying ${decided.connect.length} nodes, for at most a minute`)
  yield { group: 'nodes', ...(await checkListedNodes({ connect: decided.connect, unnamed }, context)) }
}

function describeConfig(config: Config & { node: NodeName }, file: string): CheckResult[] {
  const { node, topologies } = config
  const [kind, flag] = isLongName(node) ? ['long', '-name'] : ['short', '-sname']
  return [
    passed(`${file} is valid: ${Object.keys(topologies).join(', ')}`),
    passed(
      isController(config)
        ? `the controller is named ${node}, and is not part of the cluster`
        : `this node is ${node}, which is a ${kind} name (${flag})`,
    ),
    ...(config.warnings ?? []).map(({ code, message }) => warned(message, code)),
    ...securityWarningsOf(config, node).map((cause) => warned(cause, 'exposed')),
  ]
}

function printGroup({ group, results, start }: CheckGroup): void {
  showProgress('')
  const lines = results.map(({ status, message }) => {
    const [sign, colour] = SIGNS[status]
    return { sign: styleText(colour, sign, { stream: process.stdout }), message }
  })
  process.stdout.write(`${group}\n`)
  for (const { sign, message } of lines) {
    process.stdout.write(`  ${sign} `)
    printLines([message])
  }
  process.stdout.write('\n')
  if (start !== undefined) printLines([...describeStart(start), ''])
}

/** Shows a progress line on a terminal. The next output overwrites it. */
function showProgress(what: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r\u001B[K${what === '' ? '' : `… ${what}`}`)
}
