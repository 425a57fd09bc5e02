// The checks of doctor beside the config of a discovery function. It has no node and no cookie, so only the config and
// the sources can be checked from here.
import { type Findings, listFindings } from '../config/findings.ts'
import { sourceKindsOf } from '../project/function-config.ts'
import { hostOfConfig } from '../project/function-project.ts'
import { type CommonOptions, loadConfig } from '../project/load-config.ts'
import { queryTopologies } from '../remote/query-sources.ts'
import { findOverride } from '../project/read-config.ts'
import { attempt, type CheckResult, failed, failedWith, passed, warned } from './check.ts'
import { describeObservation } from './sources.ts'

interface FunctionChecks {
  readonly group: 'config' | 'sources'
  readonly results: readonly CheckResult[]
}

/** Runs the checks, and yields each group when it is done. `raw` is the content of the config file. */
export async function* checkFunction(raw: unknown, options: CommonOptions): AsyncGenerator<FunctionChecks> {
  const { config: file } = options
  const names = Array.from(JSON.stringify(raw).matchAll(/\$\{(\w+)\}/g), ([, name = '']) => name)
  const unset = [...new Set(names)].filter((name) => process.env[name] === undefined)
  let opened: Awaited<ReturnType<typeof loadConfig>> | undefined
  let findings: Findings
  try {
    findings = listFindings(raw, { file, env: process.env, host: hostOfConfig(file) })
    // A deployed function has its own environment. Only `rollcall serve`, which has this one, can query PostgreSQL.
    const canQuery = unset.length === 0 || sourceKindsOf(raw).includes('postgres')
    if (canQuery && findings.errors.length === 0) opened = await loadConfig({ logLevel: 'silent', ...options })
  } catch (error) {
    yield { group: 'config', results: [failed(error)] }
    return
  }
  yield await describeConfig(file, findings)
  if (findings.errors.length > 0) return
  const results =
    opened === undefined
      ? [warned(`The sources were not queried. To query them, set ${unset.join(', ')}.`)]
      : await attempt(() => checkSources(opened))
  if (results.length > 0) yield { group: 'sources', results }
}

async function describeConfig(file: string, { errors, warnings }: Findings): Promise<FunctionChecks> {
  const results = [
    ...errors.map((error) => failedWith(error)),
    ...warnings.map(({ message, code }) => warned(message, code)),
  ]
  const recognized = passed(`${file} has no distribution, so it is the config of a discovery function`)
  return { group: 'config', results: [recognized, ...(await attempt(() => checkOverride(file))), ...results] }
}

async function checkOverride(file: string): Promise<CheckResult[]> {
  const override = await findOverride(file)
  if (override === undefined) return []
  return [
    warned(
      `The Worker runs with the ROLLCALL_CONFIG in ${override} instead. To check that, pass --config ${override}.`,
    ),
  ]
}

/** Skips the registries, whose store belongs to the running function. */
async function checkSources({ config, log }: Awaited<ReturnType<typeof loadConfig>>): Promise<CheckResult[]> {
  const topologies = Object.entries(config.topologies).map(([name, topology]) => {
    return [name, { ...topology, sources: topology.sources.filter(({ kind }) => kind !== 'registry') }] as const
  })
  return Object.entries(await queryTopologies(topologies, { config, log })).flatMap(([name, { observations }]) =>
    observations.flatMap((observation) => describeObservation(name, observation)),
  )
}
