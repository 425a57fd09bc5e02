// Finds the secrets that a config has in plain text, and replaces them by variables. A generated file is committed and deployed, and the settings of a
// function can be read in the cloud provider's console, so neither may contain one.
import { isPlaceholder } from '../../core/config/text/placeholders.ts'
import type { RollcallError } from '../../core/common/error.ts'
import {
  type ConfigPath,
  configError,
  configMessage,
  isDatabaseUrl,
  isSecret,
  valueAt,
  withoutJoinedSecret,
} from '../../core/schema/errors.ts'
import { entriesOf, ownKeys, withoutNames } from '../../core/schema/option-path.ts'
import { isSecretOption, secretsInUrl } from '../../core/schema/redact.ts'

/** A value that is, or may be, a secret in plain text. */
export interface LiteralSecret {
  readonly path: ConfigPath
  /** False for a header whose name does not tell. */
  readonly isCertain: boolean
}

/** A variable that stands for a secret. */
export interface SecretVariable {
  readonly name: string
  readonly path: ConfigPath
  /** The text that it has replaced. */
  readonly value: string
}

const READABLE = "would be readable in the function's settings. Use a variable like ${NAME}."

// These compare the fields of a response, as in `up: { authorized: true }`. They have no credentials, whatever a field is called.
const FILTERS = new Set<unknown>(['up', 'leaving', 'tags', 'attributes', 'to'])
// A header may have a scheme before the variable: Bearer ${TOKEN}.
const ONLY_VARIABLE = /^([\w-]+[ =])?\$\{\w+(:-)?\}$/
// A default is plain text too.
const REFERENCE = /\$\{(\w+)(?::-([^{}]*))?\}/g
const SECRET_HEADER = /auth|key|signature|credential/i
const PUBLIC_HEADER = /^(accept.*|cache-control|content-type|host|metadata.*|user-agent|.*version)$/i
// A shorter value of another header is a word like `true`.
const MIN_HEADER_LENGTH = 8
// The `http` source would get this name for a header called Proxy.
const RESERVED = ['HTTP_PROXY']

/** Lists the literal secrets in a config as it is written. */
export function literalSecrets(raw: unknown): LiteralSecret[] {
  return [...entriesOf(raw)].flatMap(([path, value]) => {
    const isScalar = typeof value === 'string' || typeof value === 'number'
    if (!isScalar || FILTERS.has(ownKeys(path).at(-1))) return []
    if (ONLY_VARIABLE.test(String(value)) || isPlaceholder(value)) return []
    const plain = String(value).replaceAll(REFERENCE, '$2')
    if (withoutNames(path).at(-2) === 'headers') {
      const name = String(path.at(-1))
      const isPublic = PUBLIC_HEADER.test(name) || plain.length < MIN_HEADER_LENGTH
      const isCertain = isSecret([name]) || (SECRET_HEADER.test(name) && !isPublic)
      return isCertain || !isPublic ? { path, isCertain } : []
    }
    if (isSecretOption(path) && !isDatabaseUrl(path)) return { path, isCertain: true }
    return secretsInUrl(plain).length > 0 ? { path, isCertain: true } : []
  })
}

/** One `config` error for each literal secret in a deployed config, also if a typo has made it part of a key. */
export function literalSecretErrors(raw: unknown, file: string): RollcallError[] {
  const inValues = literalSecrets(raw).flatMap(({ path, isCertain }) => (isCertain ? [path] : []))
  const inKeys = [...entriesOf(raw)].flatMap(([path, value]) => (value === null && hasJoinedSecret(path) ? [path] : []))
  const sentence = `this secret is written in plain text, and ${READABLE}`
  return [...inValues, ...inKeys].map((path) => configError(file, path, sentence))
}

function hasJoinedSecret(path: ConfigPath): boolean {
  const key = path.at(-1)
  return typeof key === 'string' && withoutJoinedSecret(key) !== key
}

/** Warns about each header of such a config that may be a literal secret. */
export function literalSecretWarnings(raw: unknown, file: string): string[] {
  return literalSecrets(raw)
    .filter(({ isCertain }) => !isCertain)
    .map(({ path }) => configMessage(file, path, `this value may be a secret in plain text, which ${READABLE}`))
}

/** Returns a copy of a config with a variable for each literal secret. A variable that had the secret as its default keeps its name. */
export function withSecretVariables<Raw>(written: Raw): { raw: Raw; variables: SecretVariable[] } {
  // Through JSON, because the aliases of YAML share objects.
  const json = JSON.stringify(written)
  const raw = JSON.parse(json) as Raw
  const taken = new Set([...RESERVED, ...Array.from(json.matchAll(REFERENCE), ([, name]) => name)])
  const variables = literalSecrets(raw).map(({ path }) => {
    const text = String(valueAt(raw, path))
    const [, scheme = '', own, value = text] = /^([\w-]+[ =])?\$\{(\w+):-([^{}]*)\}$/.exec(text) ?? []
    const name = own ?? unusedName(variableFor(path), taken)
    taken.add(name)
    Object.assign(valueAt(raw, path.slice(0, -1)) as object, { [path.at(-1) ?? '']: `${scheme}\${${name}}` })
    return { name, path, value }
  })
  return { raw, variables }
}

/** Names a variable after its source and its option, such as GOSSIP_SECRET. */
function variableFor(path: ConfigPath): string {
  if (path.at(-1) === 'cookie' && path[0] === 'distribution') return 'RELEASE_COOKIE'
  const [, , , , kind = 'rollcall'] = path
  return `${String(kind)}_${String(path.at(-1))}`.replaceAll(/\W+/g, '_').toUpperCase()
}

function unusedName(name: string, taken: ReadonlySet<unknown>): string {
  let candidate = name
  for (let count = 2; taken.has(candidate); count++) candidate = `${name}_${count}`
  return candidate
}
