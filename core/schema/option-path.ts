// A config path mixes rollcall's keys with names that the user chose. Rules that depend on a key must not match such a name: a topology may be
// called `tokens` or `exec`.

/** The path of an option: map keys and list indexes. */
export type ConfigPath = readonly PropertyKey[]

// The options that are maps with user-defined keys.
const USER_MAPS = /^(headers|query|form|up|leaving|tags|meta|to|attributes)$/

/** A path with `*` in place of the topology's name and the plugin's name. */
export function withoutNames(path: ConfigPath): ConfigPath {
  if (path[0] !== 'topologies') return path
  // A name with a value directly under it may be an option with the wrong indentation, such as `cookie`.
  return path.map((key, at) => (at < path.length - 1 && (at === 1 || (at === 4 && isInPlugin(path))) ? '*' : key))
}

/** Whether a path leads into a plugin. Every plugin's name contains `/` or `-`, and no built-in source's does. */
export function isInPlugin(path: ConfigPath): boolean {
  return path[2] === 'sources' && /[/-]/.test(path[4] as string)
}

/** Whether the user chose the last key of a path: a header, a parameter, a tag, or an option of a plugin. */
export function isUserKey(path: ConfigPath): boolean {
  return isInPlugin(path) || ownKeys(path).length < path.length
}

/** The keys of a path that rollcall defines: it ends before the first key of a map like `headers`. */
export function ownKeys(path: ConfigPath): ConfigPath {
  const keys = withoutNames(path)
  const map = isInPlugin(path) ? 4 : keys.findIndex((key) => USER_MAPS.test(key as string))
  return map < 0 ? keys : keys.slice(0, map + 1)
}

/** Yields each value in a config with its path, a map before its entries. */
export function* entriesOf(value: unknown, path: ConfigPath = []): Generator<[ConfigPath, unknown]> {
  yield [path, value]
  if (typeof value !== 'object' || value === null) return
  for (const [key, entry] of Array.isArray(value) ? value.entries() : Object.entries(value)) {
    yield* entriesOf(entry, [...path, key])
  }
}
