import * as z from 'zod/mini'
import { parseJson } from '../../core/common/json.ts'
import { expectation, sentenceAt } from '../../core/schema/errors.ts'
import { readBody } from '../../runtime/http/body.ts'
import { problem } from './problem.ts'

/** What a host offers to read bodies faster. The results are the same without it. */
export interface BodyShortcuts {
  /** Whether the host's HTTP parser ends each body after its `Content-Length`. In a `Request` that a program has made, the header may be wrong. */
  readonly enforcesLength: boolean
  /** Gives a faster schema with the same results and errors. */
  readonly compile: <Schema extends z.ZodMiniType>(schema: Schema) => Schema
}

/** The options of {@link readJsonBody}. */
export interface JsonBodyOptions<Parsed> {
  /** The part of the program that messages name: `[part] expected …`. */
  part: string
  /** The keys of the body, for messages: `{ id, ttlMs? }`. */
  shape: string
  /** The largest body that is read. */
  maxBytes: number
  schema: z.ZodMiniType<Parsed>
  /** Awaited before a large body is parsed: see `createTurns`. @default no wait */
  turn?: (() => Promise<void>) | undefined
  /** @default none */
  shortcuts?: BodyShortcuts | undefined
}

// JSON, and the types that clients send if nobody sets one: text/plain by fetch, the form by `curl -d`, octet-stream or none by others.
const ACCEPTED = /^(text\/plain|application\/(x-www-form-urlencoded|octet-stream|([\w.-]+\+)?json))?\s*(;|$)/i
// It takes less than a millisecond to parse a smaller body.
const LARGE_BYTES = 65_536
const UTF8 = new TextDecoder()

/**
 * Reads the JSON body of a request, also in gzip, and checks it with the schema. Throws `unsupported_media_type` if its type is another one,
 * `body_too_large` or `bad_body`, and what `turn` throws.
 */
export async function readJsonBody<Parsed>(request: Request, options: JsonBodyOptions<Parsed>): Promise<Parsed> {
  const { part, shape, maxBytes, schema, turn, shortcuts } = options
  const refuse = (got: string): never => {
    throw problem('bad_body', `${shape}, got ${got}`, part)
  }
  if (!ACCEPTED.test(request.headers.get('content-type') ?? '')) {
    throw problem('unsupported_media_type', 'a body with Content-Type: application/json, got another type', part)
  }
  // RFC 9110, section 8.4.1.
  const isGzip = /^(x-)?gzip$/i.test(request.headers.get('content-encoding') ?? '')
  const bytes = await readBytes(request, isGzip, options).catch(() =>
    refuse(isGzip ? 'no whole gzip file' : 'a part of a body: the connection closed too early'),
  )
  if (bytes === undefined) throw problem('body_too_large', `a body of at most ${maxBytes} bytes, got more`, part)
  if (bytes.byteLength > LARGE_BYTES) await turn?.()
  const json = parseJson(UTF8.decode(bytes))
  if (json === undefined) refuse('a body that is no JSON')
  const { data, error } = z.safeParse(shortcuts?.compile(schema) ?? schema, json, { error: expectation })
  if (error === undefined) return data
  const [issue] = error.issues
  return refuse(`another body: ${sentenceAt(issue?.path ?? [], issue?.message ?? '')}`)
}

/** Gives undefined if the body has more than `maxBytes`, and does not read the rest. */
async function readBytes(
  request: Request,
  isGzip: boolean,
  { maxBytes, shortcuts }: Pick<JsonBodyOptions<unknown>, 'maxBytes' | 'shortcuts'>,
): Promise<ArrayBuffer | Uint8Array | undefined> {
  const length = request.headers.get('content-length')
  if (Number(length) > maxBytes) return undefined
  if (isGzip) return await readBody(inflated(request), maxBytes)
  // RFC 9112, section 6.3: with Transfer-Encoding the length does not count.
  const isBounded = shortcuts?.enforcesLength && length !== null && !request.headers.has('transfer-encoding')
  // On Node, `request.body` builds a stream, which takes longer than the rest of a small request.
  return await (isBounded ? request.arrayBuffer() : readBody(request.body, maxBytes))
}

function inflated({ body }: Request): Request['body'] {
  return body && body.pipeThrough(new DecompressionStream('gzip'))
}
