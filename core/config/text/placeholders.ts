// `$NAME` as a whole text, or as a whole part of an address. Elsewhere a `$` may belong to a password.
const VARIABLE = /(^|[/@.])\$[A-Za-z_]\w*($|[/:.])/
const CREDENTIAL = /[/:]\$[A-Z_][A-Z\d_]*[:@]/
const TEMPLATE = /\{\{[^{}]*\}\}|<%[^%]*%>/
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
