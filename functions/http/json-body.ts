import * as z from 'zod/mini'
import { expectation, sentenceAt } from '../../core/schema/errors.ts'
import { readBody } from '../../runtime/http/body.ts'
import { problem } from './problem.ts'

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
}

// JSON, and the types that clients send if nobody sets one: text/plain by fetch, the form by `curl -d`, octet-stream or none by others.
const ACCEPTED = /^(text\/plain|application\/(x-www-form-urlencoded|octet-stream|([\w.-]+\+)?json))?\s*(;|$)/i
// It takes less than a millisecond to parse a smaller body.
const LARGE_BYTES = 65_536

/**
 * Reads the JSON body of a request, also in gzip, and checks it with the schema. Throws `unsupported_media_type` if its type is another one,
 * `body_too_large` or `bad_body`, and what `turn` throws.
 */
export async function readJsonBody<Parsed>(
  request: Request,
  { part, shape, maxBytes, schema, turn }: JsonBodyOptions<Parsed>,
): Promise<Parsed> {
  const refuse = (got: string) => (): never => {
    throw problem('bad_body', `${shape}, got ${got}`, part)
  }
  if (!ACCEPTED.test(request.headers.get('content-type') ?? '')) {
    throw problem('unsupported_media_type', 'a body with Content-Type: application/json, got another type', part)
  }
  // RFC 9110, section 8.4.1.
  const isGzip = /^(x-)?gzip$/i.test(request.headers.get('content-encoding') ?? '')
  const incomplete = refuse(isGzip ? 'no whole gzip file' : 'a part of a body: the connection closed too early')
  const isTooLarge = Number(request.headers.get('content-length')) > maxBytes
  const bytes = isTooLarge
    ? undefined
    : await readBody(isGzip ? inflated(request) : request.body, maxBytes).catch(incomplete)
  if (bytes === undefined) throw problem('body_too_large', `a body of at most ${maxBytes} bytes, got more`, part)
  if (bytes.length > LARGE_BYTES) await turn?.()
  const json = await new Response(bytes).json().catch(refuse('a body that is no JSON'))
  const { data, error } = z.safeParse(schema, json, { error: expectation })
  if (error === undefined) return data
  const [issue] = error.issues
  return refuse(`another body: ${sentenceAt(issue?.path ?? [], issue?.message ?? '')}`)()
}

function inflated({ body }: Request): Request['body'] {
  return body && body.pipeThrough(new DecompressionStream('gzip'))
}
