// Extracts and validates the part of a config that a discovery function uses. The Lambda and Worker checks share it.
import { configError } from '../../core/schema/errors.ts'
import type { FunctionConfig } from '../../core/config/function-config.ts'
import type { AppOptions } from '../../functions/api/app-options.ts'
import { buildApp } from '../../functions/api/app.ts'
import { createConsoleLog } from '../../runtime/console-log.ts'
import { AUTH_LOCAL, AUTH_MISSING } from '../../core/config/auth.ts'
import { literalSecretErrors, literalSecretWarnings } from './literal-secrets.ts'

/** A config as written in the file, with each `${NAME}` unresolved. */
export type RawConfig = Record<string, unknown>

/** Throws `config` if the content of a config file is not a map. */
export function requireMap(raw: unknown, file: string): RawConfig {
  if (typeof raw === 'object' && raw !== null && !Array.isArray(raw)) return raw as RawConfig
  throw configError(file, [], 'the config must be a map with the key topologies')
}

/** The config without the parts that only an agent reads, for example the cookie. */
export function functionPart({
  node: _node,
  distribution: _distribution,
  agent: _agent,
  ...rest
}: RawConfig): RawConfig {
  return rest
}

/** The names of the variables without a default in the text of a config, sorted. */
export function variablesOf(config: string): string[] {
  return [...new Set([...config.matchAll(/\$\{(\w+)\}/g)].map(([, name = '']) => name))].toSorted()
}

/** Throws `config` if a host would respond to every request with 503. It builds the app as the host does, which queries no source and opens no store. */
export function validateFunction(
  { topologies, auth }: FunctionConfig,
  { file, store, ...host }: { file: string; store: string } & Pick<AppOptions, 'loaders' | 'transports' | 'ownerOf'>,
): void {
  if (auth === undefined) throw configError(file, [], AUTH_MISSING)
  if (auth === 'local') throw configError(file, ['auth'], AUTH_LOCAL)
  buildApp({ ...host, stores: { [store]: unopened }, topologies, auth, log: createConsoleLog('silent') })
}

/** Throws `config` for a literal secret in a config that is deployed. Returns the config's warnings, as messages. */
export function reviewDeployed(raw: unknown, { warnings = [] }: FunctionConfig, file: string): string[] {
  const [literal] = literalSecretErrors(raw, file)
  if (literal !== undefined) throw literal
  return [...warnings.map(({ message }) => message), ...literalSecretWarnings(raw, file)]
}

function unopened(): never {
  throw new TypeError('Validating a config must not open a store.')
}
