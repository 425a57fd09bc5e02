// Reads a YAML or JSON config file. Syntax errors give the position and a likely cause, but never quote the file, which may contain a cookie.
import { createReadStream } from 'node:fs'
import { type ErrorCode, isScalar, LineCounter } from 'yaml'
import { configError } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import { otherSyntaxIn } from '../../core/config/text/other-syntax.ts'
import { fileAt } from '../../core/config/text/positions.ts'
import { repairPasted, pasteErrorNear } from '../../core/config/text/repair-paste.ts'
import { documentsOf } from '../../core/config/text/yaml-documents.ts'
import { valuesOf } from '../../core/config/text/yaml-values.ts'
import { decodeText } from '../../runtime/decode.ts'

// A list of 50,000 nodes has 2 MB. The parser needs two seconds for 4 MB.
const MAX_BYTES = 4 * 1024 * 1024

/** Reads and parses a file of YAML or JSON. Throws `config` if the file cannot be read, is too large or has a syntax error. */
export async function readYaml(file: string): Promise<unknown> {
  return parseYaml(decodeText(await readBytes(file)), file)
}

async function readBytes(file: string): Promise<Uint8Array> {
  let bytes: Buffer
  try {
    // Avoids node:fs/promises, which costs each agent 1 MB of memory. A pipe has no size, so the limit is enforced while reading.
    bytes = Buffer.concat(await createReadStream(file, { end: MAX_BYTES }).toArray())
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    const message = `Cannot read the config file ${file} (${code}). Check the path, or pass --config <file>.`
    throw new RollcallError('config', message, { cause })
  }
  if (bytes.length <= MAX_BYTES) return bytes
  const advice = 'To list more nodes, use a source like http or exec.'
  throw configError(file, [], `the file is larger than ${MAX_BYTES} bytes. ${advice}`)
}

// For these errors the parser's message quotes the text of the file, which may contain a cookie. These messages replace it.
const QUOTED: Partial<Record<ErrorCode, string>> = {
  BAD_DIRECTIVE: 'unknown directive (%)',
  BAD_DQ_ESCAPE: 'unknown escape (\\). Use single quotes, which have no escapes',
  TAG_RESOLVE_FAILED: 'unknown tag (!). Put the string in quotes',
  UNEXPECTED_TOKEN: 'unexpected characters. Check the indentation, the brackets and the quotes',
}

const UNQUOTED_AT = 'YAML reserves @ at the start of a key or value. Put it in quotes, as in "@acme/rollcall-nomad": {}'

/** Parses a string of YAML or JSON. Throws `config` for a syntax error. The message never quotes the text, which may contain a cookie. */
export function parseYaml(raw: string, file: string): unknown {
  const text = repairPasted(raw)
  const lineCounter = new LineCounter()
  const positionAt = (offset: number) => {
    const { line, col: column } = lineCounter.linePos(offset)
    return { line, column }
  }
  const refuse = (offset: number, sentence: string): never => {
    throw configError(fileAt(file, positionAt(offset)), [], sentence)
  }
  const fail = (offset: number, what: string): never => {
    return refuse(offset, `invalid YAML or JSON: ${what}.`)
  }
  const exceed = (offset: number | undefined, limit: string): never => {
    const where = fileAt(file, offset === undefined ? undefined : positionAt(offset))
    throw configError(where, [], `the config has ${limit}. See docs/reference/configuration.md#size.`)
  }
  const [document, second] = documentsOf(text, { lineCounter, exceed })
  const { errors = [], warnings = [], contents = null } = document ?? {}
  const syntaxError = errors[0] ?? warnings[0]
  // A file without any colon is a single string in YAML, and not a syntax error.
  const other = otherSyntaxIn(text, syntaxError?.pos[0] ?? (isScalar(contents) ? contents.range[0] : undefined))
  if (other !== undefined) return refuse(other.offset, other.sentence)
  if (syntaxError === undefined) {
    if (second !== undefined)
      return fail(second.range[0], 'a second document (---) starts here. A config must be a single document')
    return normalizeSections(valuesOf(contents, { positionAt, fail, exceed }))
  }
  if (syntaxError.code === 'BAD_SCALAR_START' && text[syntaxError.pos[0]] === '@')
    return fail(syntaxError.pos[0], UNQUOTED_AT)
  const what = QUOTED[syntaxError.code] ?? syntaxError.message
  const cause = pasteErrorNear(text, syntaxError.pos[0])
  return fail(syntaxError.pos[0], cause === undefined ? what : `${what}. There is ${cause}`)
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
