// An immutable view of a topology's members, shared by all callers until a source responds again. Serializing and compressing a long list is the
// main cost of a request, so each representation is built once, on first use.
import type { ErrorInfo } from '../../core/common/error.ts'
import type { Member, Observation } from '../../core/model/member.ts'
import type { Notice } from '../../core/model/notice.ts'
import { revisionWith } from '../../core/protocol/revision.ts'
import type { MembersDocument } from '../../core/protocol/documents.ts'
import { membersText } from '../http/plain-text.ts'

/** The merged responses of a topology's sources, ready for a response. */
export interface MembersSnapshot {
  readonly revision: string
  /** The revision as a weak validator of RFC 9110, section 8.8.3. */
  readonly etag: string
  /** Differs whenever the members do. The revision also depends on the state of the sources. */
  readonly digest: bigint
  /** The time of the query for the oldest response, in ms since the Unix epoch. */
  readonly at: number
  /** Sorted by name. */
  readonly members: readonly Member[]
  /** The hosts that may be dialled. Undefined if all may. */
  readonly hosts: readonly string[] | undefined
  /** Returns a snapshot with only these members. It keeps the revision of the full list. */
  only(members: readonly Member[]): MembersSnapshot
  /** Returns the `MembersDocument` as JSON, with all ages as of `time`. */
  render(time: number): string
  /** Returns that JSON as a response body. A long list is pre-encoded as UTF-8, because encoding it for each caller takes longer than sending it. */
  body(time: number): string | Uint8Array<ArrayBuffer>
  /**
   * Returns that JSON, compressed if the list is long and several callers have requested it. They then share one body for up to a
   * second, so its ages can be that much too low. The headers of the response have the exact age.
   */
  pack(time: number, compress: Compress): string | Compressed
  /** Returns the outcome and the members as text, one fact on each line. */
  readonly lines: () => string
}

/** A gzipped body. */
export type Compressed = Uint8Array<ArrayBuffer>

/** Compresses a string with gzip. */
export type Compress = (text: string) => Compressed

/** The state of one source in a snapshot. */
export interface SourceEntry {
  readonly source: string
  /** Set if the source has another name than its kind. */
  readonly kind?: string | undefined
  readonly outcome: Observation['outcome']
  /** The time of the query for its last response, or of the failed query if there is no response. */
  readonly at: number
  readonly error?: ErrorInfo
  /** How long after `at` this function may repeat the same response, in ms. */
  readonly holdsMs?: number | undefined
  /** The maximum number of members that this source can return. */
  readonly most?: number | undefined
  /** The messages of `notices`, as one string. */
  readonly reason?: string | undefined
  /** The first code in `notices`. */
  readonly code?: string | undefined
  readonly notices?: Notice[]
}

/** The merged members of all sources, with their digest: see `digestOf`. */
export interface MergedMembers {
  readonly members: readonly Member[]
  readonly digest: bigint
  /** The hosts that may be dialled. @default all */
  readonly hosts?: readonly string[] | undefined
  /** The digest of those that are outside `hosts`. */
  readonly outsideDigest?: bigint
}

/** The options of {@link createSnapshot}. */
export interface SnapshotParts extends MergedMembers {
  topology: string
  sources: readonly SourceEntry[]
  /** The time of the query for the oldest response, in ms since the Unix epoch. */
  at: number
  /** Whether a source is failing, so that its members come from an older response. */
  stale: boolean
}

// Compress from the third request on. A change in a large cluster wakes all its agents at once, but while nodes register one by one, almost
// every caller gets a different list, and compressing each one takes longer than sending it.
const COMPRESS_FROM_REQUEST = 3
const COMPRESSED_TTL_MS = 1_000
// A shorter body fits into a few packets.
const MIN_COMPRESSED_LENGTH = 4_096
// A shorter body is sent faster as a string than as bytes, because Node joins it to the headers.
const MIN_ENCODED_LENGTH = 16_384
const UTF8 = new TextEncoder()

/** Creates the snapshot that all callers share until the next response of a source. */
export function createSnapshot(parts: SnapshotParts): MembersSnapshot {
  const { sources, digest, outsideDigest = 0n } = parts
  return snapshotAt(revisionWith(digest + outsideDigest, sources), parts)
}

function snapshotAt(revision: string, parts: SnapshotParts): MembersSnapshot {
  const { topology, sources, members, digest, outsideDigest = 0n, at, stale } = parts
  // Callers get `hosts` only while they matter. An edit that allows a member must then change the revision.
  const hosts = outsideDigest === 0n ? undefined : parts.hosts
  const outcome = outcomeOf(sources)
  // The members are long, so they become text only once, and only if a caller wants them. The ages change, so the head is written at most
  // once per millisecond.
  let tailText: string | undefined
  let tailBytes: Uint8Array | undefined
  let lines: string | undefined
  let rendered: { time: number; head: string; text: string; bytes?: Uint8Array<ArrayBuffer> } | undefined
  let packed: { time: number; body: Compressed } | undefined
  let requests = 0

  function headAt(time: number): string {
    const ageOf = (instant: number) => Math.max(0, time - instant)
    const head: Omit<MembersDocument, 'members'> = {
      topology,
      revision,
      outcome,
      ageMs: ageOf(at),
      stale,
      ...(hosts && { hosts: [...hosts] }),
      sources: sources.map(({ at: queriedAt, ...entry }) => ({ ...entry, ageMs: ageOf(queriedAt) })),
    }
    return JSON.stringify(head).slice(0, -1)
  }

  function tail(): string {
    return (tailText ??= `,"members":${JSON.stringify(members)}}`)
  }

  function renderOnce(time: number): NonNullable<typeof rendered> {
    if (rendered?.time === time) return rendered
    const head = headAt(time)
    return (rendered = { time, head, text: head + tail() })
  }

  return {
    revision,
    etag: `W/"${revision}"`,
    digest,
    at,
    members,
    hosts: parts.hosts,
    only: (some) => snapshotAt(revision, { ...parts, members: some }),
    render: (time) => renderOnce(time).text,
    body(time) {
      const document = renderOnce(time)
      if (document.text.length < MIN_ENCODED_LENGTH) return document.text
      tailBytes ??= UTF8.encode(tail())
      return (document.bytes ??= joined(UTF8.encode(document.head), tailBytes))
    },
    pack(time, compress) {
      if (packed !== undefined && Math.abs(time - packed.time) < COMPRESSED_TTL_MS) return packed.body
      const { text } = renderOnce(time)
      if (++requests < COMPRESS_FROM_REQUEST || text.length < MIN_COMPRESSED_LENGTH) return text
      packed = { time, body: compress(text) }
      return packed.body
    },
    lines() {
      lines ??= membersText(outcome, members)
      return lines
    },
  }
}

function joined(head: Uint8Array, tail: Uint8Array): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(head.length + tail.length)
  bytes.set(head)
  bytes.set(tail, head.length)
  return bytes
}

/** Whether an `If-None-Match` header contains this ETag, by the weak comparison of RFC 9110, section 13.1.2. */
export function matchesEtag(etag: string, ifNoneMatch = ''): boolean {
  if (ifNoneMatch === etag) return true
  const tags = ifNoneMatch.split(',').map((tag) => tag.trim())
  return tags.some((tag) => tag === '*' || tag === etag || `W/${tag}` === etag)
}

/** Merges the outcomes. A topology without sources is `partial`, because no source has confirmed that it has no members. */
function outcomeOf(sources: readonly SourceEntry[]): Observation['outcome'] {
  const [first = 'partial', ...others] = new Set(sources.map(({ outcome }) => outcome))
  return others.length === 0 ? first : 'partial'
}
