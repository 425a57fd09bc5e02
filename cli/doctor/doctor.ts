import { styleText } from 'node:util'
import { type BeamConfig, type Config, isController } from '../../core/config/config.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { checkAgent } from './agent.ts'
import { type CheckContext, type CheckResult, failed, passed, warned } from './check.ts'
import { checkListedNodes } from './listed-nodes.ts'
import { checkNode } from './node.ts'
import { checkPeers } from './peers.ts'
import { describeSources, lookAtSources, planAnew } from './sources.ts'
import { describeStart, type StartHelp } from './start-help.ts'
import { securityWarningsOf } from '../../agent/config/security-warnings.ts'
import { isLongName } from '../../beam/name-kind.ts'
import type { AgentStatus } from '../../agent/status/status.ts'
import { findControl } from '../shared/find-control.ts'
import { type CommonOptions, openAsNode } from '../shared/load-config.ts'
import { printJson, printLines } from '../shared/print.ts'
import { readReport } from '../shared/running-agent.ts'

/** The results of one group of checks. */
interface CheckGroup {
  readonly group: 'config' | 'agent' | 'node' | 'sources' | 'peers' | 'nodes'
  readonly results: readonly CheckResult[]
  /** How to start the nodes that are not ready for a mesh. */
  readonly start?: StartHelp | undefined
}

const SIGNS = { ok: ['√', 'green'], warning: ['!', 'yellow'], error: ['×', 'red'] } as const

/** Checks everything that keeps a node in its mesh, and changes nothing. Returns 1 if something does not work. */
export async function doctor(given: CommonOptions): Promise<number> {
  const groups: CheckGroup[] = []
  for await (const found of examine(given, showProgress)) {
    groups.push(found)
    if (!given.json) printGroup(found)
  }
  const checks = groups.flatMap(({ group, results }) => results.map((result) => ({ group, ...result })))
  const count = (wanted: CheckResult['status']) => checks.filter(({ status }) => status === wanted).length
  const start = groups.find((found) => found.start)?.start
  if (given.json) printJson({ ok: count('error') === 0, checks, ...(start && { start }) })
  else printLines([`errors: ${count('error')}, warnings: ${count('warning')}`])
  return count('error') === 0 ? 0 : 1
}

/** Runs the checks, and gives each group when it is done. `onProgress` gets what is checked next. */
export async function* examine(given: CommonOptions, onProgress: (what: string) => void): AsyncGenerator<CheckGroup> {
  let opened: Awaited<ReturnType<typeof openAsNode>>
  try {
    opened = await openAsNode({ logLevel: 'silent', ...given })
  } catch (error) {
    yield { group: 'config', results: [failed(error)] }
    return
  }
  const { config, log } = opened
  yield { group: 'config', results: describeConfig(config, given.config) }

  onProgress('asking the agent')
  const place = { config, file: given.config }
  let cause: unknown
  const running = await readReport<AgentStatus>('/v1/status', place).catch((error: unknown) => {
    cause = error
    return undefined
  })
  const context: CheckContext = { ...place, env: process.env, log, running }
  yield { group: 'agent', results: await checkAgent(context, { control: findControl(config, given.config), cause }) }

  const { distribution } = config
  if (distribution !== undefined && 'beam' in distribution && distribution.beam.mode === 'controller') {
    yield* examineListed({ ...context, beam: distribution.beam }, onProgress)
    return
  }
  onProgress('asking the node and the sources, for at most 30 s')
  const [looked, { results, links }] = await Promise.all([lookAtSources(context), checkNode(context)])
  yield { group: 'node', results }

  if ('results' in looked) {
    yield { group: 'sources', results: looked.results }
    return
  }
  const { topologies } = looked
  const decided = planAnew(topologies, { config, links: links ?? [] })
  yield { group: 'sources', results: describeSources(topologies, decided) }

  onProgress(`dialling ${decided.connect.length} nodes, for at most a minute`)
  yield { group: 'peers', results: await checkPeers(decided, { ...context, links }) }
}

/** The checks of a controller, which is no node: each listed node takes the place of the own one. */
async function* examineListed(
  context: CheckContext & { readonly beam: BeamConfig },
  onProgress: (what: string) => void,
): AsyncGenerator<CheckGroup> {
  onProgress('asking the sources, for at most 30 s')
  const looked = await lookAtSources(context)
  if ('results' in looked) {
    yield { group: 'sources', results: looked.results }
    return
  }
  const { topologies } = looked
  const decided = planAnew(topologies, { config: context.config, links: [] })
  yield { group: 'sources', results: describeSources(topologies, decided) }

  onProgress(`asking ${decided.connect.length} nodes, for at most a minute`)
  yield { group: 'nodes', ...(await checkListedNodes(decided.connect, context)) }
}

function describeConfig(config: Config & { node: NodeName }, file: string): CheckResult[] {
  const { node, topologies } = config
  const [kind, flag] = isLongName(node) ? ['long', '-name'] : ['short', '-sname']
  return [
    passed(`${file} is valid: ${Object.keys(topologies).join(', ')}`),
    passed(
      isController(config)
        ? `the agent is ${node}, and no node of the mesh`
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

/** Shows on a terminal what takes so long. The next text replaces it. */
function showProgress(what: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r\u001B[K${what === '' ? '' : `… ${what}`}`)
}
