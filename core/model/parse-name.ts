// Lenient parsing of node names and lists. People copy them from an Elixir shell, a web page or an env file, so they arrive as atoms, in quotes
// or with invisible characters.
import { canonicalHost, isNodeName, type NodeName, parseIpv4, parseIpv6 } from './node-name.ts'

// A semicolon separates only names: in another list, it may be a part of an entry.
const BETWEEN = /[\s,]+|^:(?=\w)|;(?<=@[^\s;]+;)/
// Some languages need the joiners in their words, and emoji need the selectors too.
const INVISIBLE = /(?!\p{Join_C}|\p{VS})\p{DI}/gu
// A port after a host, after an address with `http://`, or after an IPv6 address in brackets.
const PORT = /^[^@]*@(\w+:\/\/)?[^:]+:\d|]:\d/

/**
 * Parses a list from one string, such as an environment variable. It may be separated by commas or white space, in the quotes that `docker run
 * --env-file` keeps, JSON, or as Elixir and Erlang print it.
 */
export function readList(text: string): string[] {
  const entries = unquoted(visible(text).trim()).replace(/^\[([^[\]]*)]$/, '$1')
  return entries.split(BETWEEN).map(unquoted).filter(Boolean)
}

/** Removes invisible characters, and replaces each kind of space with a plain one. */
export function visible(text: string): string {
  return text.replace(INVISIBLE, '').replace(/\p{Zs}/gu, ' ')
}

/** Replaces typographic quotes with ASCII quotes. */
export function withPlainQuotes(text: string): string {
  return text.replace(/[“-‟]/g, '"').replace(/[‘-‛]/g, "'")
}

/** Returns a string or an atom without its quotes. With another such quote inside, it stays as it is. */
export function unquoted(raw: string): string {
  const text = withPlainQuotes(raw)
  const [at, end] = [text.startsWith(':') ? 1 : 0, text.length - 1]
  const quote = text.charAt(at)
  return /["'`]/.test(quote) && text.indexOf(quote, at + 1) === end && end > at ? raw.slice(at + 1, end) : raw
}

/**
 * Reads a node name as people and programs write it: also an atom, in quotes, or with a comma after it. An IPv6 host gets its RFC 5952 form.
 * A name that has a comma or a semicolon inside stays as it is. Undefined if it is not one name.
 */
export function readName(written: unknown): NodeName | undefined {
  const [name, more] = typeof written === 'string' ? readList(written) : []
  const node = name?.replace(/(?<=@).+/, (host) => canonicalHost(host))
  // Two addresses in one field are an error of the source. Taking only the first could hide a running node.
  if (more !== undefined && (parseIpv4(more) ?? parseIpv6(more))) return undefined
  return [more === undefined && node, written].find(isNodeName)
}

/** Returns the `expected …` phrase for a string that is not an Erlang node name. `usual` applies unless the cause is a port in its host. */
export function expectedName(written: string, usual = 'expected an Erlang node name like app@10.0.0.1'): string {
  return PORT.test(written) ? 'expected a host without a port' : usual
}
