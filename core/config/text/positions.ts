import type { ConfigPath } from '../../schema/errors.ts'

/** A place in the text of a config. Both begin with 1. */
export interface TextPlace {
  readonly line: number
  readonly column: number
}

/** Finds where an entry of a mapping or a list is written: its value, or its key. */
export type FindPlace = (key: PropertyKey, part: 'value' | 'key') => TextPlace | undefined

// A value has its places as long as it is in use. A config that a program made has none.
const known = new WeakMap<object, FindPlace>()

/** Keeps where the entries of a mapping or a list are written. */
export function keepPlaces(parent: object, find: FindPlace): void {
  known.set(parent, find)
}

/** Returns where the option at `path` is written. For a missing one it is the part that should have it. */
export function placeOf(raw: unknown, path: ConfigPath, part: 'value' | 'key' = 'value'): TextPlace | undefined {
  let [at, place]: [unknown, TextPlace | undefined] = [raw, undefined]
  for (const key of path) {
    if (typeof at !== 'object' || at === null) break
    place = known.get(at)?.(key, part) ?? place
    at = (at as Record<PropertyKey, unknown>)[key]
  }
  return place
}

/** Names a file, with a place in it if that is known. */
export function fileAt(file: string, place: TextPlace | undefined): string {
  return place === undefined ? file : `${file}, line ${place.line}, column ${place.column}`
}
