import type { FunctionConfig } from './function-config.ts'
import { NODE_SCOPES } from './scopes.ts'
import type { ConfigWarning, Warn } from './warnings.ts'

type RegistryConfig = Pick<FunctionConfig, 'topologies' | 'auth'>

/** The private, carrier-grade NAT, unique local and loopback ranges. No range matches the name localhost. */
export const PRIVATE_HOSTS: readonly string[] = [
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  'fc00::/7',
  '127.0.0.0/8',
  '::1',
  'localhost',
]

// The stores of Workers and Lambda, whose URL is public.
const SERVERLESS_STORES = new Set<unknown>(['durable-object', 'dynamodb'])

/** Warns about each registry that would stay empty, or that can make the nodes dial any host on the internet. */
export function registryWarnings(config: RegistryConfig, warn: Warn): ConfigWarning[] {
  return [...scopeWarnings(config, warn), ...hostsWarnings(config, warn)]
}

function scopeWarnings({ topologies, auth }: RegistryConfig, warn: Warn): ConfigWarning[] {
  if (typeof auth !== 'object') return []
  const allowed = auth.filter(({ verbs }) => verbs.includes('register')).map((entry) => entry.topologies)
  const sentence = `no token may register with its registry. Give the nodes one from rollcall token --verbs ${NODE_SCOPES}.`
  return Object.entries(topologies)
    .filter(([, { sources }]) => sources.some(({ kind }) => kind === 'registry'))
    .filter(([name]) => !allowed.some((names) => names === '*' || names.includes(name)))
    .map(([name]) => warn('no_register_scope', ['topologies', name], sentence))
}

function hostsWarnings({ topologies }: RegistryConfig, warn: Warn): ConfigWarning[] {
  // This form is valid in YAML and in JSON.
  const line = `"hosts": ${JSON.stringify(PRIVATE_HOSTS).replaceAll(',', ', ')}`
  const problem = 'without hosts, whoever may register can make the nodes dial any host on the internet.'
  const sentence = `${problem} Add ${line}, with any host names and public addresses of your nodes.`
  return Object.entries(topologies)
    .filter(([, { hosts }]) => hosts === undefined)
    .filter(([, { sources }]) =>
      sources.some(({ kind, options }) => kind === 'registry' && SERVERLESS_STORES.has(options.store)),
    )
    .map(([name]) => warn('registry_without_hosts', ['topologies', name], sentence))
}
