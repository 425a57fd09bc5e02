// Reads a YAML or JSON config file. Syntax errors give the position and a likely cause, but never quote the file, which may contain a cookie.
import { createReadStream } from 'node:fs'
import type { Document, ErrorCode, YAMLError } from 'yaml'
import { isMap, isNode, isScalar, isSeq, LineCounter, parseDocument, visit } from 'yaml'
import { configError } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import { CODE_FENCE, describePasteError } from '../../core/config/text/invisible-characters.ts'
import { unfilledIn } from '../../core/config/text/placeholders.ts'
import { fileAt, recordPositions, type TextPosition } from '../../core/config/text/positions.ts'
import { unquoted, visible } from '../../core/model/parse-name.ts'

// A list of 50,000 nodes has 2 MB. The parser needs two seconds for 4 MB.
const MAX_BYTES = 4 * 1024 * 1024
// Without a limit, a few lines of aliases can expand to more than fits in memory.
const MAX_ALIASES = 10_000
// Tags such as !!set give values that JSON does not have.
const OPTIONS = { merge: true, stringKeys: true, resolveKnownTags: false, prettyErrors: false }

/** Throws the error for invalid YAML. `what` quotes nothing from the text. Without an offset, it is about the file. */
type Fail = (offset: number | undefined, what: string) => never

/** Reads and parses a file of YAML or JSON. Throws `config` if the file cannot be read, is too large or has a syntax error. */
export async function readYaml(file: string): Promise<unknown> {
  let bytes: Buffer
  try {
    // Avoids node:fs/promises, which costs each agent 1 MB of memory. A pipe has no size, so the limit is enforced while reading.
    bytes = Buffer.concat(await createReadStream(file, { end: MAX_BYTES }).toArray())
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    const message = `Cannot read the config file ${file} (${code}). Check the path, or pass --config <file>.`
    throw new RollcallError('config', message, { cause })
  }
  if (bytes.length <= MAX_BYTES) return parseYaml(bytes.toString(), file)
  const advice = 'To list more nodes, use a source like http or exec.'
  throw configError(file, [], `the file is larger than ${MAX_BYTES} bytes. ${advice}`)
}

// These replace the parser's messages that name its own options, or quote the file, which may contain a cookie.
const MESSAGES: Partial<Record<ErrorCode, string>> = {
  BAD_DIRECTIVE: 'unknown directive (%)',
  BAD_DQ_ESCAPE: 'unknown escape (\\). Use single quotes, which have no escapes',
  MULTIPLE_DOCS: 'a second document (---) starts here. A config must be a single document',
  NON_STRING_KEY: 'a key is not a string. Check for an unfilled template ({{ … }})',
  RESOURCE_EXHAUSTION: 'the values are nested too deeply',
  TAG_RESOLVE_FAILED: 'unknown tag (!). Put the string in quotes',
  UNEXPECTED_TOKEN: 'unexpected characters. Check the indentation, the brackets and the quotes',
}

const UNQUOTED_AT = 'YAML reserves @ at the start of a key or value. Put it in quotes, as in "@acme/rollcall-nomad": {}'

// Matches `interval:5s`, but not a URL with `://`.
const NO_SPACE = /^[\s-]*[^\s:'"#{[-][^\s:'"#{[]*:[^\s/:]/

// What the parser would report with another cause, or read as a part of a value.
const REFUSED: readonly (readonly [RegExp, string])[] = [
  // Decoding turns a byte that is not UTF-8 into U+FFFD. UTF-16 has a NUL beside each ASCII character.
  [/[\0\ufffd]/, 'the file is not UTF-8 text. Save it as UTF-8.'],
  [CODE_FENCE, 'the file has a code fence. Remove this line.'],
  [/^[ \t]*-?(?! )[\p{Zs}\p{DI}]/mu, 'the indentation has a no-break space or an invisible character. Use spaces.'],
]

/**
 * Parses a string of YAML or JSON, which may have a byte order mark and any line endings. Throws `config` for a syntax
 * error. The message never quotes the text, which may contain a cookie.
 */
export function parseYaml(saved: string, file: string): unknown {
  const text = saved.replace(/^\ufeff/, '').replace(/\r\n?/g, '\n')
  for (const [pattern, sentence] of REFUSED) {
    const offset = text.search(pattern)
    if (offset >= 0) throw configError(`${file}, line ${text.slice(0, offset).split('\n').length}`, [], sentence)
  }
  const lineCounter = new LineCounter()
  const positionAt = (offset: number | undefined) => {
    if (offset === undefined) return undefined
    const { line, col: column } = lineCounter.linePos(offset)
    return { line, column }
  }
  const fail: Fail = (offset, what) => {
    throw configError(fileAt(file, positionAt(offset)), [], `invalid YAML or JSON: ${what}.`)
  }
  const document = parseDocument(text, { ...OPTIONS, lineCounter })
  const error = document.errors[0] ?? document.warnings[0]
  if (error !== undefined) fail(error.pos[0], describeSyntaxError(error, text))
  requireNoPasteError(document, fail)
  const config = valuesOf(document, fail)
  recordEntries(document.contents, config, positionAt)
  return normalizeSections(config)
}

function valuesOf(document: Document.Parsed, fail: Fail): unknown {
  try {
    return document.toJS({ maxAliasCount: MAX_ALIASES })
  } catch (error) {
    // The library's message can quote an alias, which may be a cookie that starts with an asterisk.
    const { message } = error as Error
    if (message.startsWith('Unresolved alias')) return fail(undefined, 'an alias (*) has no anchor (&) before it')
    if (message.startsWith('Merge')) return fail(undefined, 'a merge key (<<) needs a map or a list of maps')
    return fail(undefined, `an anchor (&) is used more than ${MAX_ALIASES} times, also through other aliases (*)`)
  }
}

function offsetOf(node: unknown): number | undefined {
  return isNode(node) ? node.range?.[0] : undefined
}

function describeSyntaxError({ code, message, pos: [offset] }: YAMLError, text: string): string {
  if (code === 'BAD_SCALAR_START' && text[offset] === '@') return UNQUOTED_AT
  const what = MESSAGES[code] ?? message
  if (code === 'NON_STRING_KEY') return what
  const [line = ''] = text.slice(text.lastIndexOf('\n', offset - 1) + 1).split('\n', 1)
  if (visible(line) !== line) return `${what}. There is a no-break space or an invisible character on this line`
  if (NO_SPACE.test(line)) return `${what}. There is no space after the colon`
  const cause = unfilledIn(line.trim()) ?? describePasteError(line.trim(), true)
  return cause === undefined ? what : `${what}. There is ${cause}`
}

/** Refuses valid YAML that does not mean what it looks like. A key can be any name, so the schema would not notice. */
function requireNoPasteError(document: Document.Parsed, fail: Fail): void {
  visit(document, {
    Scalar(role, node) {
      if (node.type !== 'PLAIN') return
      const text = String(node.value)
      if (role === 'key' && unquoted(visible(text)) !== text)
        fail(offsetOf(node), 'a key has a no-break space, an invisible character or typographic quotes. Type it again')
      if (/\p{Zs}#/u.test(text))
        fail(offsetOf(node), 'a no-break space before # makes the comment a part of the value. Use a space')
    },
  })
}

/** Records where the entries of `value` are written. An entry from a merge key has the position of its map. */
function recordEntries(
  node: unknown,
  value: unknown,
  positionAt: (offset: number | undefined) => TextPosition | undefined,
): void {
  if (!isMap(node) && !isSeq(node)) return
  const entries = isMap(node)
    ? node.items.map((pair) => ({ name: String(pair.key), key: pair.key, entry: pair.value }))
    : node.items.map((entry, index) => ({ name: String(index), key: entry, entry }))
  const parent = fieldsOf(value)
  const offsets = new Map<string, Record<'key' | 'value', number | undefined>>()
  for (const { name, key, entry } of entries) {
    offsets.set(name, { key: offsetOf(key), value: offsetOf(isScalar(entry) ? entry : key) })
    recordEntries(entry, parent[name], positionAt)
  }
  recordPositions(parent, (key, part) => positionAt(offsets.get(String(key))?.[part]))
}

/**
 * Removes top-level keys that start with `x-`, which only hold YAML anchors, as in Docker Compose. A section that contains only comments becomes
 * an empty map, if all of its options have defaults. Mutates `config`.
 */
function normalizeSections(config: unknown): unknown {
  const top = fieldsOf(config)
  for (const key of Object.keys(top)) if (key.startsWith('x-')) delete top[key]
  for (const key of ['agent', 'log']) if (top[key] === null) top[key] = {}
  for (const topology of Object.values(fieldsOf(top['topologies'])).map(fieldsOf)) {
    if (topology['policy'] === null) topology['policy'] = {}
  }
  return config
}

/** The entries of a map or a list. Any other value has none. */
export function fieldsOf(value: unknown): Record<string, unknown> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {}
}
