// The checks of doctor beside the config of a discovery function. It has no node and no cookie, so only the config and
// the sources can be checked from here.
import { fieldsOf } from '../../agent/config/yaml.ts'
import type { ErrorInfo } from '../../core/common/error.ts'
import { functionWarnings } from '../config/function-warnings.ts'
import { sourceKindsOf } from '../shared/function-config.ts'
import { type CommonOptions, loadConfig } from '../shared/load-config.ts'
import { queryTopologies } from '../shared/query-sources.ts'
import { findOverride } from '../shared/read-config.ts'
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
  // A deployed function has its own environment. Only `rollcall serve`, which has this one, can query PostgreSQL.
  if (unset.length > 0 && !sourceKindsOf(raw).includes('postgres')) {
    const { topologies, auth, cors, log } = fieldsOf(raw)
    const skipped = warned(`The sources were not queried. To query them, set ${unset.join(', ')}.`)
    yield await describeConfig(file, functionWarnings({ topologies, auth, cors, log }, raw, file))
    yield { group: 'sources', results: [skipped] }
    return
  }
  let opened: Awaited<ReturnType<typeof loadConfig>>
  try {
    opened = await loadConfig({ logLevel: 'silent', ...options })
  } catch (error) {
    yield { group: 'config', results: [failed(error)] }
    return
  }
  yield await describeConfig(file, opened.config.warnings ?? [])
  const results = await attempt(() => checkSources(opened))
  if (results.length > 0) yield { group: 'sources', results }
}

/** A finding with the code `config` is an error: the function would not start. */
async function describeConfig(file: string, findings: readonly ErrorInfo[]): Promise<FunctionChecks> {
  const results = findings.map((each) => (each.code === 'config' ? failedWith(each) : warned(each.message, each.code)))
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
