import type { FunctionConfig } from './function-config.ts'
import type { ConfigWarning, Warn } from './warnings.ts'

/** Warns about each registry that no token may register with, which would stay empty. */
export function registryWarnings(
  { topologies, auth }: Pick<FunctionConfig, 'topologies' | 'auth'>,
  warn: Warn,
): ConfigWarning[] {
  if (typeof auth !== 'object') return []
  const allowed = auth.filter(({ verbs }) => verbs.includes('register')).map((entry) => entry.topologies)
  const sentence = 'no token may register with its registry. Add register to the verbs of a token for this topology.'
  return Object.entries(topologies)
    .filter(([, { sources }]) => sources.some(({ kind }) => kind === 'registry'))
    .filter(([name]) => !allowed.some((names) => names === '*' || names.includes(name)))
    .map(([name]) => warn('no_register_scope', ['topologies', name], sentence))
}
