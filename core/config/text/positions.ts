// Remembers the line and column of each value of a parsed YAML file. The positions are kept outside the values, so the config stays plain data.
import type { ConfigPath } from '../../schema/errors.ts'

/** A position in a config file. Both numbers start at 1. */
export interface TextPosition {
  readonly line: number
  readonly column: number
}

/** Finds where an entry of a map or a list is written: its value, or its key. */
export type FindPosition = (key: PropertyKey, part: 'value' | 'key') => TextPosition | undefined

// Positions live as long as their value. A config that was built in code has none.
const known = new WeakMap<object, FindPosition>()

/** Records where the entries of a map or a list are written. */
export function recordPositions(parent: object, find: FindPosition): void {
  known.set(parent, find)
}

/** Returns where the option at `path` is written. For a missing option, returns the position of its nearest parent. */
export function positionOf(raw: unknown, path: ConfigPath, part: 'value' | 'key' = 'value'): TextPosition | undefined {
  let [at, position]: [unknown, TextPosition | undefined] = [raw, undefined]
  for (const key of path) {
    if (typeof at !== 'object' || at === null) break
    position = known.get(at)?.(key, part) ?? position
    at = (at as Record<PropertyKey, unknown>)[key]
  }
  return position
}

/** Names a file, with the position if it is known. */
export function fileAt(file: string, position: TextPosition | undefined): string {
  return position === undefined ? file : `${file}, line ${position.line}, column ${position.column}`
}
