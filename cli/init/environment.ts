// A further environment, such as staging: `init worker --app shop-staging` beside production's directory. It runs the
// same release as production, so it needs the same topologies and basenames. It must share nothing through which its
// nodes could find production's: no token, no store and no source that lists nodes.
import { fieldsOf } from '../../agent/config/yaml.ts'
import { RollcallError } from '../../core/common/error.ts'
import { PRIVATE_HOSTS } from '../../core/model/allowlist.ts'
import type { RawConfig } from '../deploy/function-config.ts'
import { sourcesOf, topologiesOf } from './function-config.ts'
import { SOURCE_FLAG } from './source-flag.ts'

const STORE_OPTIONS = new Set(['store', 'file', 'table', 'region', 'endpoint', 'url'])

/** The directory of an environment: `rollcall-worker-staging` for `shop-staging-rollcall` beside `shop-rollcall`. */
export function environmentDirectory(name: string, production: { name: string; directory: string }): string {
  const appOf = (deployment: string) => deployment.replace(/-rollcall$/, '')
  const [own, prefix] = [appOf(name), `${appOf(production.name)}-`]
  return `${production.directory}-${own.startsWith(prefix) ? own.slice(prefix.length) : own}`
}

/**
 * Production's config without its tokens. `sources` replace those of its first topology, except for a registry, with
 * which the release still registers. A registry among them gets `hosts`, as in any new deployment. Throws `usage` if a
 * source would list production's nodes.
 */
export function environmentConfig(production: RawConfig, sources: readonly RawConfig[] | undefined): RawConfig {
  const { auth: _tokens, ...raw } = structuredClone(production)
  for (const [index, [name, topology]] of topologiesOf(raw).entries()) {
    const given = index === 0 ? sources : undefined
    const before = sourcesOf(topology)
    const [shared] = before
      .flatMap((source) => Object.keys(source))
      .filter((kind) => kind !== 'registry' && kind !== 'none')
    if (shared !== undefined && given === undefined) {
      const advice =
        index === 0
          ? `Pass the sources of this environment with ${SOURCE_FLAG}.`
          : 'Pass the config of this environment with --config.'
      throw new RollcallError(
        'usage',
        `The ${shared} source of the topology ${name} would list production's nodes. ${advice}`,
      )
    }
    const keepsRegistry = !given?.some((source) => 'registry' in source)
    const registries = before.filter((source) => keepsRegistry && 'registry' in source)
    if (!keepsRegistry) topology['hosts'] ??= [...PRIVATE_HOSTS]
    topology['sources'] = [...(given ?? []), ...registries.map(withoutStore)]
  }
  return raw
}

/** A config that the user has written for an environment. It loses its `auth` if that has a token of production. */
export function withoutSharedTokens(given: RawConfig, production: RawConfig): RawConfig {
  const hashesOf = ({ auth }: RawConfig) => (Array.isArray(auth) ? auth.map((entry) => fieldsOf(entry)['sha256']) : [])
  const { auth: _shared, ...rest } = given
  return hashesOf(given).some((hash) => hashesOf(production).includes(hash)) ? rest : given
}

/** The host's generator then gives the registry a store of its own. */
function withoutStore({ registry }: RawConfig): RawConfig {
  const options = Object.entries(fieldsOf(registry)).filter(([name]) => !STORE_OPTIONS.has(name))
  return { registry: Object.fromEntries(options) }
}
