// The rollcall.yaml of a discovery function's project: what `init` adds to a config, and how it is written.
import { isDeepStrictEqual } from 'node:util'
import { Document, isMap, isSeq, type Scalar, type YAMLMap } from 'yaml'
import { fieldsOf } from '../../agent/config/yaml.ts'
import { PRIVATE_HOSTS } from '../../core/model/allowlist.ts'
import { listsServices } from '../../core/sources/services.ts'
import type { RawConfig } from '../deploy/function-config.ts'
import { newToken } from '../project/new-token.ts'
import type { Step } from '../terminal/steps.ts'
import { toFlowYaml } from './config-text.ts'

/** A config that a host can run, and what the user has to know about it. */
export interface HostConfig {
  readonly raw: RawConfig
  readonly notes: readonly string[]
  /** The step that shows the new tokens. Empty if the config has its own. */
  readonly tokens: Step
}

const HOSTS_COMMENT = ` The nodes dial only these hosts: the private, carrier-grade NAT, unique local and loopback ranges, and localhost.
 If a node's name has a host name or a public address, add a line for it, such as - "*.web.internal".`
const AUTH_COMMENT = ' The hashes of the tokens. rollcall token prints the line for a new one.'

/** A config with these sources in the topology `web`. */
export function configWith(sources: readonly RawConfig[]): RawConfig {
  return { topologies: { web: { sources } } }
}

/**
 * Limits each topology with a registry to private addresses, because the function's URL is public. This is only for a
 * config that `init` makes up for a new deployment: in any other, the limit could disconnect running nodes.
 */
export function withPrivateHosts(given: RawConfig): RawConfig {
  const raw = structuredClone(given)
  for (const [, topology] of topologiesWithRegistry(raw)) topology['hosts'] = [...PRIVATE_HOSTS]
  return raw
}

/**
 * Gives each topology without `hosts` those that it has in the deployed config, if any. If both configs have only one
 * topology, its name may differ.
 */
export function withHostsOf(deployed: RawConfig, given: RawConfig): RawConfig {
  const raw = structuredClone(given)
  const before = topologiesOf(deployed)
  const isOnlyOne = before.length === 1 && topologiesOf(raw).length === 1
  for (const [name, topology] of topologiesOf(raw)) {
    const [, { hosts } = {}] = before.find(([old]) => old === name || isOnlyOne) ?? []
    if (hosts !== undefined) topology['hosts'] ??= hosts
  }
  return raw
}

/** The name and the options of each topology that has a registry. The config need not be valid. */
export function topologiesWithRegistry(raw: RawConfig): [string, RawConfig][] {
  return topologiesOf(raw).filter(([, topology]) => sourcesOf(topology).some((source) => 'registry' in source))
}

/** Whether an entry of `sources` lists services, because it has `port`. */
export function hasPort(source: RawConfig): boolean {
  return Object.entries(source).some(([kind, options]) => listsServices(kind, fieldsOf(options)))
}

/** The name and the options of each topology. The config need not be valid. */
export function topologiesOf(raw: RawConfig): [string, RawConfig][] {
  return Object.entries(fieldsOf(raw['topologies'])).map(([name, topology]) => [name, fieldsOf(topology)])
}

/** The entries of a topology's `sources`. `none` is an empty map. */
export function sourcesOf({ sources = [] }: RawConfig): RawConfig[] {
  return [sources].flat().map(fieldsOf)
}

/** The basename that the sources of a config's first topology give their nodes, if any does. */
export function basenameIn(raw: RawConfig): string | undefined {
  const [[, topology] = ['', {}]] = topologiesOf(raw)
  return sourcesOf(topology)
    .flatMap((source) => Object.values(source))
    .map((options) => fieldsOf(options)['basename'])
    .find((basename) => typeof basename === 'string')
}

/**
 * Adds what a host needs beyond `rollcall serve`. A registry without a store gets the options in `store`. A config
 * without `auth`, or with `auth: local`, gets a token for the nodes and a read-only one, which appear only in `tokens`.
 * A controller's config gets `alert: false` for each registry.
 */
export function configForHost(given: RawConfig, store: object): HostConfig {
  const raw = structuredClone(given)
  const notes: string[] = []
  const registries = topologiesOf(raw)
    .flatMap(([, topology]) => sourcesOf(topology))
    .filter((source) => typeof source['registry'] === 'object')
  for (const source of registries) {
    const options = fieldsOf(source['registry'])
    if ('store' in options || 'file' in options) continue
    source['registry'] = { ...store, ...options }
    if (Object.keys(options).length > 0)
      notes.push(`The registry gets this host's store: ${toFlowYaml(source['registry'])}.`)
  }
  if (isControllerConfig(raw)) {
    for (const [name, topology] of topologiesWithRegistry(raw)) {
      if ('alert' in topology) continue
      topology['alert'] = false
      notes.push(`The topology ${name} gets alert: false, because a controller sends no health reports.`)
    }
  }
  if (hasOwnAuth(raw)) return { raw, notes, tokens: [] }
  const [nodes, readers] = [newToken(), newToken()]
  const auth = [
    { name: 'agents', sha256: nodes.sha256, verbs: ['read', 'plan', ...(registries.length > 0 ? ['register'] : [])] },
    { name: 'readers', sha256: readers.sha256, verbs: ['read'] },
  ]
  const tokens = [
    'Save both tokens now: the config has only their hashes.',
    'For the nodes. Keep it secret:',
    `  export ROLLCALL_TOKEN=${nodes.token}`,
    'Read-only, for the status page and monitors:',
    `  ${readers.token}`,
  ]
  return { raw: { ...raw, auth }, notes, tokens }
}

/** Whether a config has `mode: controller`. */
export function isControllerConfig({ distribution }: RawConfig): boolean {
  return fieldsOf(fieldsOf(distribution)['beam'])['mode'] === 'controller'
}

/** Whether a config says who may call a deployed function. `auth: local` is only for a trial. */
export function hasOwnAuth({ auth }: RawConfig): boolean {
  return auth !== undefined && auth !== 'local'
}

/** Whether a topology has exactly the `hosts` of {@link withPrivateHosts}. */
export function hasPrivateHosts({ hosts }: RawConfig): boolean {
  return isDeepStrictEqual(hosts, PRIVATE_HOSTS)
}

/** The config as YAML. `auth` comes last, and has one line for each token, as `rollcall token` prints it. */
export function functionConfigText({ auth, ...rest }: RawConfig): string {
  const document = new Document({ ...rest, auth }, { aliasDuplicateObjects: false })
  for (const [name, topology] of topologiesOf(rest)) {
    const node = document.getIn(['topologies', name])
    if (isMap(node) && hasPrivateHosts(topology)) addComment(node, 'hosts', HOSTS_COMMENT)
  }
  const entries = document.get('auth')
  if (isSeq(entries) && isMap(document.contents)) {
    for (const entry of entries.items) if (isMap(entry)) entry.flow = true
    addComment(document.contents, 'auth', AUTH_COMMENT)
  }
  return document.toString({ lineWidth: 0 })
}

function addComment({ items }: YAMLMap, name: string, comment: string): void {
  for (const key of items.map((pair) => pair.key as Scalar)) if (key.value === name) key.commentBefore = comment
}
