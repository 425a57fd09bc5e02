import { canonicalHost, isNodeName, type NodeName, parseIpv4, parseIpv6 } from './node-name.ts'

// A semicolon separates only names: in another list, it may be a part of an entry.
const BETWEEN = /[\s,]+|^:(?=\w)|;(?<=@[^\s;]+;)/
// Some languages need the joiners in their words, and emoji need the selectors too.
const INVISIBLE = /(?!\p{Join_C}|\p{VS})\p{DI}/gu
// A port after a host, after an address with `http://`, or after an IPv6 address in brackets.
const PORT = /^[^@]*@(\w+:\/\/)?[^:]+:\d|]:\d/

/**
 * Reads a list in one text, as in a variable: with commas or white space, in the quotes that `docker run --env-file` keeps, as JSON, or as
 * Elixir and Erlang print it.
 */
export function readList(text: string): string[] {
  const entries = unquoted(visible(text).trim()).replace(/^\[([^[\]]*)]$/, '$1')
  return entries.split(BETWEEN).map(unquoted).filter(Boolean)
}

/** Removes invisible characters, and makes each kind of space a plain one. */
export function visible(text: string): string {
  return text.replace(INVISIBLE, '').replace(/\p{Zs}/gu, ' ')
}

/** Replaces typographic quotes by those that programs know. */
export function withPlainQuotes(text: string): string {
  return text.replace(/[“-‟]/g, '"').replace(/[‘-‛]/g, "'")
}

/** Returns a text or an atom without its quotes. With another such quote inside, it stays as it is. */
export function unquoted(written: string): string {
  const text = withPlainQuotes(written)
  const [at, end] = [text.startsWith(':') ? 1 : 0, text.length - 1]
  const quote = text.charAt(at)
  return /["'`]/.test(quote) && text.indexOf(quote, at + 1) === end && end > at ? written.slice(at + 1, end) : written
}

/**
 * Reads a node name as people and programs write it: also an atom, in quotes, or with a comma after it. An IPv6 host gets its RFC 5952 form.
 * A name that has a comma or a semicolon inside stays as it is. Undefined if it is not one name.
 */
export function readName(written: unknown): NodeName | undefined {
  const [name, more] = typeof written === 'string' ? readList(written) : []
  const node = name?.replace(/(?<=@).+/, (host) => canonicalHost(host))
  // Two addresses in one field are a mistake of the source, which may hide a running node.
  if (more !== undefined && (parseIpv4(more) ?? parseIpv6(more))) return undefined
  return [more === undefined && node, written].find(isNodeName)
}

/** Says what a text that is not an Erlang node name should have been. `usual` is the sentence if the reason is not a port in its host. */
export function expectedName(written: string, usual = 'expected an Erlang node name like app@10.0.0.1'): string {
  return PORT.test(written) ? 'expected a host without a port' : usual
}
