// A reload keeps a source whose fingerprint is unchanged. So the fingerprint must have everything that a source reads
// only when it is opened, except for the settings that need a restart (../config/restart.ts). The built-in sources read
// their token and CA files at each use, so those are not part of it.
import { type Config, controllerOf, type SourceConfig, type TopologyConfig } from '../../core/config/config.ts'
import { basenamePattern, splitsByBasename } from '../../core/config/controller.ts'
import { valueAt } from '../../core/schema/errors.ts'

// The AWS SDK reads its credential files once for each client. These sources hold nothing else, and are never kept.
const AWS_KINDS = new Set(['ec2', 'cloudmap'])

/** Returns a value for `isDeepStrictEqual`. Take it before the source opens: a plugin may edit its options. */
export function fingerprintOf(source: SourceConfig, topology: TopologyConfig, config: Config): unknown {
  const { kind, options, where } = source
  if (AWS_KINDS.has(kind)) return Symbol(kind)
  const { intervalMs, followsTtl, hosts, policy, sources, groupBy } = topology
  const beam = controllerOf(config)
  const discoversNames = beam !== undefined && basenamePattern(source) !== undefined
  return {
    kind,
    options: structuredClone(options),
    intervalMs,
    followsTtl,
    // What ../controller/names/named-source.ts takes from the config.
    naming: discoversNames && [hosts, policy.maxWait, splitsByBasename(sources), groupBy, beam.cookieOrigin],
    // A plugin's option is coerced only if it is written as `${NAME}`.
    written: where && structuredClone(valueAt(where.raw, where.path)),
    files: where && fileVersionsIn(options, where.file),
  }
}

/** A plugin may read a file only once, such as a token. Any of its options may be the path, and it may be relative. */
function fileVersionsIn(option: unknown, configFile: string): string[] {
  if (typeof option !== 'string') {
    return Object.values(option ?? {})
      .flatMap((each) => fileVersionsIn(each, configFile))
      .toSorted()
  }
  // Not imported, because the bundle of a Worker has this file.
  const path = process.getBuiltinModule('node:path')
  return [path.resolve(option), path.resolve(configFile, '..', option)].flatMap((file) => versionOf(file) ?? [])
}

function versionOf(path: string): string | undefined {
  try {
    const stats = process.getBuiltinModule('node:fs').statSync(path)
    return stats.isFile() ? `${stats.ino} ${stats.size} ${stats.ctimeMs}` : undefined
  } catch {
    // Most options are not paths.
    return undefined
  }
}
