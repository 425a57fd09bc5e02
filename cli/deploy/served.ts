import { configError } from '../../core/schema/errors.ts'
import type { FunctionConfig } from '../../core/config/function-config.ts'
import { type AppOptions, createApp } from '../../functions/api/app.ts'
import { createConsoleLog } from '../../runtime/console-log.ts'

/** A config as it is written, with each `${NAME}`. */
export type RawConfig = Record<string, unknown>

/** Throws `config` if the content of a config file is no mapping. */
export function mappingOf(raw: unknown, file: string): RawConfig {
  if (typeof raw === 'object' && raw !== null && !Array.isArray(raw)) return raw as RawConfig
  throw configError(file, [], 'expected a mapping with the key topologies, got something else')
}

/** The config without the parts that only an agent reads, for example the cookie. */
export function servedPart({
  node: _node,
  distribution: _distribution,
  agent: _agent,
  ...served
}: RawConfig): RawConfig {
  return served
}

/** The names of the variables without a default in the text of a config, sorted. */
export function variablesOf(config: string): string[] {
  return [...new Set([...config.matchAll(/\$\{(\w+)\}/g)].map(([, name = '']) => name))].toSorted()
}

/** Throws `config` if a host would answer every call with 503. It builds the app as the host does, which queries no source and opens no store. */
export function requireServable(
  { topologies, auth }: FunctionConfig,
  { file, store, ...host }: { file: string; store: string } & Pick<AppOptions, 'loaders' | 'transports' | 'ownerOf'>,
): void {
  if (auth === undefined) {
    const advice = 'rollcall token prints an entry for it; auth: none admits every caller'
    throw configError(file, [], `expected auth, got none: ${advice}`)
  }
  createApp({ ...host, stores: { [store]: unopened }, topologies, auth, log: createConsoleLog('silent') })
}

function unopened(): never {
  throw new TypeError('only a call opens a store')
}
