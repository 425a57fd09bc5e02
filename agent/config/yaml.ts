import { createReadStream } from 'node:fs'
import { type ErrorCode, isScalar, LineCounter } from 'yaml'
import { configError } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import { otherSyntaxIn } from '../../core/config/text/other-syntax.ts'
import { fileAt } from '../../core/config/text/positions.ts'
import { repairPasted, slipNear } from '../../core/config/text/repair-paste.ts'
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
    // Not with node:fs/promises, which costs each agent 1 MB of memory. A pipe has no size, so the limit is that of reading.
    bytes = Buffer.concat(await createReadStream(file, { end: MAX_BYTES }).toArray())
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    const sentence = `expected a config file that can be read, got ${code}: give its place with --config FILE`
    throw new RollcallError('config', `[config] ${file}: ${sentence}`, { cause })
  }
  if (bytes.length <= MAX_BYTES) return bytes
  const advice = 'a source like http or exec can list more nodes'
  throw configError(file, [], `expected a config of at most ${MAX_BYTES} bytes, got more: ${advice}`)
}

// For these errors the parser's message quotes the text of the file, which may contain a cookie. These messages replace it.
const QUOTED: Partial<Record<ErrorCode, string>> = {
  BAD_DIRECTIVE: 'an unknown directive (%)',
  BAD_DQ_ESCAPE: 'an unknown escape (\\): use single quotes, which have no escapes',
  TAG_RESOLVE_FAILED: 'an unknown tag (!): put text in quotes',
  UNEXPECTED_TOKEN: 'unexpected characters: check the indentation, the brackets and the quotes',
}

const UNQUOTED_AT = 'YAML reserves @ at the start of a key or value. Put it in quotes, as in "@acme/rollcall-nomad": {}'

/** Parses a text of YAML or JSON. Throws `config` for a syntax error. The message never quotes the text, which may contain a cookie. */
export function parseYaml(written: string, file: string): unknown {
  const text = repairPasted(written)
  const lineCounter = new LineCounter()
  const placeAt = (offset: number) => {
    const { line, col: column } = lineCounter.linePos(offset)
    return { line, column }
  }
  const refuse = (offset: number, sentence: string): never => {
    throw configError(fileAt(file, placeAt(offset)), [], sentence)
  }
  const fail = (offset: number, what: string): never => {
    const { line, column } = placeAt(offset)
    throw configError(file, [], `expected YAML or JSON, got a mistake in line ${line}, column ${column}: ${what}`)
  }
  const exceed = (offset: number | undefined, limit: string): never => {
    const where = fileAt(file, offset === undefined ? undefined : placeAt(offset))
    throw configError(where, [], `The config has ${limit}. See docs/reference/configuration.md#size.`)
  }
  const [document, second] = documentsOf(text, { lineCounter, exceed })
  const { errors = [], warnings = [], contents = null } = document ?? {}
  const mistake = errors[0] ?? warnings[0]
  // A text without any colon is one string to YAML, and no mistake.
  const other = otherSyntaxIn(text, mistake?.pos[0] ?? (isScalar(contents) ? contents.range[0] : undefined))
  if (other !== undefined) return refuse(other.offset, other.sentence)
  if (mistake === undefined) {
    if (second !== undefined) return fail(second.range[0], 'a second document (---): a config is one document')
    return tidied(valuesOf(contents, { placeAt, fail, exceed }))
  }
  if (mistake.code === 'BAD_SCALAR_START' && text[mistake.pos[0]] === '@') return fail(mistake.pos[0], UNQUOTED_AT)
  const what = QUOTED[mistake.code] ?? mistake.message
  const slip = slipNear(text, mistake.pos[0])
  return fail(mistake.pos[0], slip === undefined ? what : `${what}: there is ${slip}`)
}

/**
 * Removes the keys at the top that begin with `x-`, as in Compose: they only hold parts that others share. A section whose lines are all comments
 * becomes one without options, if each of them has a default. Changes `config`.
 */
function tidied(config: unknown): unknown {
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
