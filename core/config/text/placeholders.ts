// `$NAME` as the whole string, or as a whole component of a URL. Elsewhere a `$` may belong to a password.
// In a path, only an upper-case name counts, because OData has `/$count`.
const VARIABLE = /((^|\/\/|[@.])\$[A-Za-z_]\w*|\/\$[A-Z_][A-Z\d_]*)($|[/:.])/
// As in `postgres://app:$PASSWORD@db` and `Bearer $TOKEN`.
const CREDENTIAL = /[/:]\$[A-Z_][A-Z\d_]*[:@]|^[\w-]+[ =]\$[A-Z_][A-Z\d_]*$/
const TEMPLATE = /\{\{[^{}]*\}\}|<%[^%]*%>/
// Only a whole value counts, so that a secret may still contain any characters.
const PLACEHOLDER = /^<fill in: [ -;=?-~]+>$/

/** The value that `rollcall init` writes for an option that it was not given. `what` says what belongs there. */
export function placeholder(what: string): string {
  return `<fill in: ${what.replaceAll(/[^ -~]|[<>${}]/g, '?')}>`
}

/** Whether a value was made by {@link placeholder}. */
export function isPlaceholder(value: unknown): boolean {
  return typeof value === 'string' && PLACEHOLDER.test(value)
}

/** Describes an unexpanded part of a string: a variable without braces, or a Helm, Ansible or EEx template. Undefined if there is none. */
export function unfilledIn(text: string): string | undefined {
  const afterCredentials = text.slice(Math.max(0, text.lastIndexOf('@')))
  if (VARIABLE.test(afterCredentials) || CREDENTIAL.test(text)) return 'a variable without braces'
  return TEMPLATE.test(text) ? 'an unfilled template' : undefined
}
