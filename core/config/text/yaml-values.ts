// Converts a parsed YAML document to plain values. It replaces the library's own conversion in order to record positions and to bound the cost
// of aliases.
import { isAlias, isMap, isScalar, isSeq, type Node, type YAMLMap } from 'yaml'
import { recordPositions, type TextPosition } from './positions.ts'
import { MAX_VALUES, type YamlOptions } from './yaml-documents.ts'

// With nested aliases, a few lines can expand to more values than fit in memory ("billion laughs"). So the values and their characters are
// counted again after expansion.
const MAX_CHARACTERS = 32 * 1024 * 1024

/** The text of a document. */
export interface YamlText extends Pick<YamlOptions, 'exceed'> {
  readonly positionAt: (offset: number) => TextPosition
  /** Throws the error for a problem at an offset in the text. */
  readonly fail: (offset: number, what: string) => never
}

/** The size of a value, with its aliases expanded. */
interface Size {
  readonly values: number
  readonly characters: number
}

/** The values in a map or a list, with the offsets of each value and its key in the text. */
type PositionedEntries = Map<
  string | number,
  { readonly value: unknown; readonly offset: number; readonly keyOffset?: number }
>

/**
 * Converts a parsed document to plain values, applies merge keys (`<<`), and records positions. It reads each node once, whereas the library
 * compares each key with all others and searches all anchors for each alias.
 */
export function valuesOf(document: Node | null, { positionAt, fail, exceed }: YamlText): unknown {
  // The last anchor with a name counts. It has no value while that is being read.
  const anchors = new Map<string, (Size & { readonly value: unknown }) | undefined>()
  const known = new Map<unknown, PositionedEntries>()
  const total = { values: 0, characters: 0 }

  function read(node: Node | null): unknown {
    if (isAlias(node)) {
      const found = anchors.get(node.source) ?? fail(offsetOf(node), 'an alias (*) has no anchor (&) before it')
      count(node, found)
      return found.value
    }
    const { anchor } = (node ?? {}) as { anchor?: string }
    if (anchor !== undefined) anchors.set(anchor, undefined)
    const before = { ...total }
    const value = isMap(node)
      ? readMap(node)
      : isSeq(node)
        ? readList(node.items as Node[])
        : isScalar(node)
          ? node.value
          : null
    count(node, { values: 1, characters: typeof value === 'string' ? value.length : 0 })
    if (anchor !== undefined) {
      anchors.set(anchor, {
        value,
        values: total.values - before.values,
        characters: total.characters - before.characters,
      })
    }
    return value
  }

  function count(node: Node | null, { values, characters }: Size): void {
    total.values += values
    total.characters += characters
    if (total.values <= MAX_VALUES && total.characters <= MAX_CHARACTERS) return
    const limit = total.values > MAX_VALUES ? `${MAX_VALUES} values` : `${MAX_CHARACTERS} characters`
    exceed(offsetOf(node), `more than ${limit}, counted at each alias (*)`)
  }

  function readList(items: readonly Node[]): unknown {
    const entries: PositionedEntries = new Map(
      items.map((item, index) => [index, { value: read(item), offset: offsetOf(item) }]),
    )
    return keep(
      Array.from(entries.values(), ({ value }) => value),
      entries,
    )
  }

  function readMap({ items }: YAMLMap): unknown {
    const entries: PositionedEntries = new Map()
    const merged: PositionedEntries[] = []
    for (const { key, value: node } of items as { key: Node; value: Node | null }[]) {
      const offset = offsetOf(key)
      const name = nameOf(read(key)) ?? fail(offset, 'a key is not a string. Check for an unfilled template ({{ … }})')
      // A key is not a value of its own.
      total.values--
      const value = read(node)
      // In quotes it is a name like any other.
      if (name === '<<' && isScalar(key) && key.type === 'PLAIN') merged.push(...mergedBy(value, offset))
      else if (entries.has(name)) fail(offset, 'Map keys must be unique')
      else entries.set(name, { value, offset: isScalar(node) ? offsetOf(node) : offset, keyOffset: offset })
    }
    // The map's own keys win, then those of the first merged map.
    for (const [key, entry] of merged.flatMap((each) => [...each])) if (!entries.has(key)) entries.set(key, entry)
    return keep(Object.fromEntries(Array.from(entries, ([key, { value }]) => [key, value])), entries)
  }

  function mergedBy(value: unknown, offset: number): PositionedEntries[] {
    return [value].flat().map((each) => {
      const isPlainMap = typeof each === 'object' && each !== null && !Array.isArray(each)
      const found = isPlainMap ? known.get(each) : undefined
      return found ?? fail(offset, 'a merge key (<<) needs a map or a list of maps')
    })
  }

  function keep(value: object, entries: PositionedEntries): unknown {
    known.set(value, entries)
    recordPositions(value, (key, part) => {
      const { offset, keyOffset = offset } = entries.get(key as string | number) ?? {}
      const at = part === 'key' ? keyOffset : offset
      return at === undefined ? undefined : positionAt(at)
    })
    return value
  }

  return read(document)
}

/** Converts a key to a string, as in JSON. Undefined for a map or a list. */
function nameOf(key: unknown): string | undefined {
  if (typeof key === 'string') return key
  if (key === null) return ''
  return typeof key === 'object' ? undefined : JSON.stringify(key)
}

function offsetOf(node: Node | null): number {
  return node?.range?.[0] ?? 0
}
