// `rollcall look`: one lookup in each source of a topology. It shows what discovery returns, without planning or connecting anything.
import { durationProblem, parseDuration } from '../../core/schema/duration.ts'
import { RollcallError } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import { type Member, type Observation, withNotices } from '../../core/model/member.ts'
import { isErlangName } from '../../core/model/node-name.ts'
import type { Notice } from '../../core/model/notice.ts'
import { parseConfigForSources } from '../../agent/config/read.ts'
import { querySources } from '../remote/query-sources.ts'
import { type CommonOptions, chooseTopology, loadConfig } from '../project/load-config.ts'
import { printJson, printLines } from '../terminal/print.ts'

/**
 * Queries each source of a topology once and prints the observations. Returns 1 if a source failed, and 3 if all sources responded but
 * none lists a node.
 */
export async function look(options: CommonOptions & { for: string }, topology?: string): Promise<number> {
  const listenMs = parseDuration(options.for)
  if (listenMs === undefined) throw new RollcallError('usage', `--for: ${durationProblem(options.for)}`)
  const { config, log } = await loadConfig(options, parseConfigForSources)
  const [name, topologyConfig] = chooseTopology(config, topology)
  const observations = await querySources(topologyConfig, {
    topology: name,
    config,
    hasCookie: false,
    log,
    listenMs,
  })
  const checked = observations.map((each) => withNotices(each, checkNames(each)))
  if (options.json) printJson({ topology: name, observations: checked })
  else printLines(observations.length === 0 ? [`${name} has no sources`] : observations.flatMap(describeObservation))
  if (observations.some(({ outcome }) => outcome === 'failed')) return 1
  return observations.length > 0 && observations.every(({ members }) => members?.length === 0) ? 3 : 0
}

/** Warns about the names that no Erlang node can have. They are still listed, because another distribution may use them. */
function checkNames({ members = [] }: Observation): Notice[] {
  const names = members.flatMap(({ node }) => (isErlangName(node) ? [] : node))
  if (names.length === 0) return []
  const found = `Not an Erlang node name, because of a port or a special character: ${listNames(names)}.`
  return [
    {
      kind: 'warning',
      code: 'members_skipped',
      message: `${found} An agent for Erlang nodes skips it. Correct the name at the source.`,
    },
  ]
}

function describeObservation(observation: Observation): string[] {
  const warnings = checkNames(observation).map(({ message }) => `warning: ${message}`)
  return [describeOutcome(observation), ...(observation.members ?? []).map(describeMember), ...warnings]
}

/** Describes an observation in one line: `dns  complete, 3 members`. */
export function describeOutcome(observation: Observation): string {
  const count = observation.members?.length ?? 0
  const head = `${observation.source}  ${observation.outcome}`
  if (observation.outcome === 'failed') return `${head}, ${observation.error.code}: ${observation.error.message}`
  const members = `${count} ${count === 1 ? 'member' : 'members'}`
  return observation.reason === undefined ? `${head}, ${members}` : `${head}, ${members}: ${observation.reason}`
}

function describeMember({ node, status, failing, crashed, address }: Member): string {
  const at = address === undefined ? '' : `  at ${address.host} port ${address.port}`
  if (failing) return `  ${node}${at}  failing`
  if (crashed) return `  ${node}${at}  crashed`
  return `  ${node}${at}${status === 'leaving' ? '  leaving' : ''}`
}
