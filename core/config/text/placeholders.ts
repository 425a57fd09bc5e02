import { type ConfigPath, configError } from '../../schema/errors.ts'
import { EXACT } from './interpolation.ts'

// `$NAME` as a whole text, or as a whole part of an address. Elsewhere a `$` may belong to a password.
const VARIABLE = /(^|[/@.])\$[A-Za-z_]\w*($|[/:.])/
const CREDENTIAL = /[/:]\$[A-Z_][A-Z\d_]*[:@]/
const TEMPLATE = /\{\{[^{}]*\}\}|<%[^%]*%>/
const PORT = /^[^/?#]*:(\d+)/
// Only a whole value counts, so that a secret may still contain any characters.
const PLACEHOLDER = /^<fill in: [ -;=?-~]+>$/

/** The value that `rollcall init` writes for an option that it could not read. `what` says what belongs there, and may quote the project. */
export function placeholder(what: string): string {
  return `<fill in: ${what.replaceAll(/[^ -~]|[<>${}]/g, '?')}>`
}

/** Whether a value was made by {@link placeholder}. */
export function isPlaceholder(value: unknown): boolean {
  return typeof value === 'string' && PLACEHOLDER.test(value)
}

/** Names what is not filled in: a variable without braces, or a template of Helm, Ansible or Elixir. Undefined if everything is. */
export function unfilledIn(text: string): string | undefined {
  const place = text.slice(Math.max(0, text.lastIndexOf('@')))
  if (VARIABLE.test(place) || CREDENTIAL.test(text)) return 'a variable without braces inside'
  return TEMPLATE.test(text) ? 'a template inside' : undefined
}

/**
 * Throws `config` for the first text in a config, with its variables replaced, that no option can use: one that is not filled in, or an address
 * whose port does not exist. A text that somebody else reads may have any characters, but may not be a placeholder.
 */
export function requireUsable(value: unknown, file: string, path: ConfigPath = []): void {
  if (typeof value === 'string') {
    if (isPlaceholder(value)) throw configError(file, path, `rollcall init could not read this value. Replace ${value}`)
    const sentence = mistakeOf(value)
    if (sentence !== undefined && !EXACT.test(path.join('.'))) throw configError(file, path, sentence)
  }
  if (typeof value !== 'object' || value === null) return
  const entries = Array.isArray(value) ? [...value.entries()] : Object.entries(value)
  for (const [key, entry] of entries) requireUsable(entry, file, [...path, key])
}

function mistakeOf(text: string): string | undefined {
  if (unfilledIn(text) !== undefined) return 'expected variables like ${NAME}, got a text that is not filled in'
  const [, address] = text.split('://', 2)
  // The host follows the credentials, which may have any characters. Without a host, the number may be a part of a password.
  const [, port] = PORT.exec(address?.slice(address.lastIndexOf('@') + 1) ?? '') ?? []
  return Number(port) > 65_535 ? 'expected a port of at most 65535 in the address, got a larger one' : undefined
}
