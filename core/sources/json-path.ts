// The small path language in the options of the `http` source.
import { matches } from '../common/glob.ts'

// `[key=pattern]`, a key in quotes, or a plain key.
const STEP = /\[([^\]=]*)=([^\]]*)\]|"([^"]+)"|([^."[\]]+)/g

/**
 * Finds the value at a path in parsed JSON, as in `networks.v4[type=private].ip`; undefined if there is none. The steps are keys, positions
 * in a list, `*` for every value of a map, `[key=pattern]` for the entries of a list that match, and `[=pattern]` for strings in a list. A
 * key after a list applies to each entry.
 */
export function pick(value: unknown, path: string): unknown {
  let at = value
  for (const [, inner, pattern, quoted, key = quoted ?? ''] of path.matchAll(STEP)) {
    const list = Array.isArray(at) ? (at as unknown[]) : undefined
    if (pattern !== undefined)
      at = list && foundIn(list, (entry) => isLike(inner ? pick(entry, inner) : entry, pattern))
    else if (key === '*') at = list ?? Object.values(Object(at))
    else if (list === undefined || /^\d+$/.test(key)) at = valueIn(at, key)
    else at = foundIn(list.map((entry) => valueIn(entry, key)))?.flat()
  }
  return at
}

/** Whether a value, or any entry of a list, is a string, number or boolean that matches one of the patterns. Patterns may have `*` wildcards. */
export function isLike(value: unknown, patterns: unknown): boolean {
  return [value as string | number | object | undefined].flat().some((each) => {
    if (typeof each === 'object' || each === undefined) return false
    return [patterns].flat().some((one) => matches(String(one), String(each)))
  })
}

/**
 * Replaces each `{path}` in a template by its value, or by the one of a list that `choose` gives. Returns undefined if a value is missing.
 */
export function fill(
  template: string,
  value: unknown,
  choose = ([first]: readonly unknown[]): unknown => first,
): string | undefined {
  // No name contains a line break, so it can mark what is missing.
  const text = template.replaceAll(/\{([^}]+)\}/g, (_braces, path: string) => {
    const found = choose([pick(value, path)].flat())
    return (isLike(found, '*') && String(found)) || '\n'
  })
  return text.includes('\n') ? undefined : text
}

/** Filters a list. If it has entries but none matches, the path may be wrong, so the result is undefined and not an empty list. */
function foundIn(
  list: unknown[],
  isWanted: (entry: unknown) => boolean = (entry) => entry !== undefined,
): unknown[] | undefined {
  const found = list.filter(isWanted)
  return found.length === 0 && list.length > 0 ? undefined : found
}

function valueIn(value: unknown, key: string): unknown {
  const keyed = Object(value) as Record<string, unknown>
  return Object.hasOwn(keyed, key) ? keyed[key] : undefined
}
