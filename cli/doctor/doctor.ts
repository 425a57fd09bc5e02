// `rollcall doctor`: finds out why a node is not connected, and changes nothing. The checks run in groups, each printed as it finishes: config, agent,
// then for a sidecar the local node, sources and peers, or for a controller the sources and every listed node. Nodes are probed over short-lived hidden
// connections (node.ts). docs/guides/troubleshooting.md lists the results, and tests reproduce each of them.
// Wherever `status` would ask a deployed discovery function, its health is the last group.
import { existsSync } from 'node:fs'
import { styleText } from 'node:util'
import { type Config, isController, controllerOf } from '../../core/config/config.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { securityWarningsOf } from '../../agent/config/security-warnings.ts'
import { isLongName } from '../../beam/name-kind.ts'
import { unnamedIn } from '../../agent/state/facts.ts'
import { findControl } from '../remote/find-control.ts'
import { isFunctionConfig } from '../project/function-config.ts'
import { defaultFunctionUrl } from '../remote/function-url.ts'
import { type CommonOptions, loadNodeConfig } from '../project/load-config.ts'
import { printJson, printLines } from '../terminal/print.ts'
import { findCommandConfig, readCommandConfig } from '../project/read-config.ts'
import { readStatus } from '../remote/running-agent.ts'
import { checkAgent } from './agent.ts'
import { type CheckContext, type CheckResult, failed, passed, warned } from './check.ts'
import { checkDeployedFunction } from './deployed-function.ts'
import { checkFunction } from './function.ts'
import { checkListedNodes } from './listed-nodes.ts'
import { checkNode } from './node.ts'
import { checkPeers } from './peers.ts'
import { describeSources, querySourcesForCheck, planFromScratch } from './sources.ts'
import { describeStart, type StartHelp } from './start-help.ts'

/** The results of one group of checks. */
interface CheckGroup {
  readonly group: 'config' | 'agent' | 'node' | 'sources' | 'peers' | 'nodes' | 'function'
  readonly results: readonly CheckResult[]
  /** How to start the nodes that cannot join a cluster as they are. */
  readonly start?: StartHelp | undefined
}

interface DoctorOptions extends CommonOptions {
  /** The URL of a deployed discovery function. */
  readonly url?: string | undefined
}

const NO_URL = warned(
  'The nodes were not checked, because only the running function has their reports. Pass --url URL, or set ROLLCALL_URL.',
)
const SIGNS = { ok: ['√', 'green'], warning: ['!', 'yellow'], error: ['×', 'red'] } as const

/** Prints the results of all checks. Returns 1 if any is an error. */
export async function doctor(options: DoctorOptions): Promise<number> {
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
  options: DoctorOptions,
  onProgress: (what: string) => void,
): AsyncGenerator<CheckGroup> {
  const { config: file } = options
  // The config's own check reports a file that cannot be read.
  const url = options.url ?? (await defaultFunctionUrl(file).catch(() => undefined))
  const hasOnlyUrl = options.url !== undefined && file === findCommandConfig() && !existsSync(file)
  if (!hasOnlyUrl) yield* checkSetup({ ...options, url }, onProgress)
  if (url === undefined) return
  onProgress('querying the discovery function')
  const origin = options.url === undefined ? 'ROLLCALL_URL' : '--url'
  yield { group: 'function', results: await checkDeployedFunction(url, origin) }
}

/** Checks the config, and what it describes. */
async function* checkSetup(options: DoctorOptions, onProgress: (what: string) => void): AsyncGenerator<CheckGroup> {
  let opened: Awaited<ReturnType<typeof loadNodeConfig>>
  try {
    const raw = await readCommandConfig(options.config)
    if (isFunctionConfig(raw, process.env)) {
      yield* checkFunction(raw, options)
      if (options.url === undefined) yield { group: 'nodes', results: [NO_URL] }
      return
    }
    opened = await loadNodeConfig({ logLevel: 'silent', ...options })
  } catch (error) {
    yield { group: 'config', results: [failed(error)] }
    return
  }
  const { config, log, digest } = opened
  yield { group: 'config', results: describeConfig(config, options.config) }

  onProgress('querying the agent')
  const location = { config, file: options.config, digest }
  let cause: unknown
  const running = await readStatus(location).catch((error: unknown) => {
    cause = error
    return undefined
  })
  const context: CheckContext = { ...location, env: process.env, log, running }
  yield { group: 'agent', results: await checkAgent(context, { control: findControl(config, options.config), cause }) }

  // A controller has no local node, so every listed node is checked instead.
  const beam = controllerOf(config)
  onProgress(`querying ${beam === undefined ? 'the node and ' : ''}the sources, for at most 30 s`)
  const [lookup, local] = await Promise.all([
    querySourcesForCheck(context),
    beam === undefined ? checkNode(context) : undefined,
  ])
  if (local !== undefined) yield { group: 'node', results: local.results }

  if ('results' in lookup) {
    yield { group: 'sources', results: lookup.results }
    return
  }
  const { topologies } = lookup
  const decided = planFromScratch(topologies, { config, links: local?.links ?? [] })
  yield { group: 'sources', results: describeSources(topologies, decided) }

  const { connect } = decided
  onProgress(`${beam === undefined ? 'dialling' : 'querying'} ${connect.length} nodes, for at most a minute`)
  if (beam === undefined) {
    yield { group: 'peers', results: await checkPeers(decided, { ...context, links: local?.links }) }
  } else {
    const unnamed = unnamedIn(Object.values(topologies).flatMap(({ observations }) => observations))
    yield { group: 'nodes', ...(await checkListedNodes({ connect, unnamed }, { ...context, beam })) }
  }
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
  process.stdout.write(`${group}\n`)
  for (const { status, message } of results) {
    const [sign, colour] = SIGNS[status]
    process.stdout.write(`  ${styleText(colour, sign, { stream: process.stdout })} `)
    printLines([message])
  }
  process.stdout.write('\n')
  if (start !== undefined) printLines([...describeStart(start), ''])
}

/** Shows a progress line on a terminal. The next output overwrites it. */
function showProgress(what: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r\u001B[K${what === '' ? '' : `… ${what}`}`)
}
