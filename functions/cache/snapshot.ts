import type { ErrorInfo } from '../../core/common/error.ts'
import type { Member, Observation } from '../../core/model/member.ts'
import type { Notice } from '../../core/model/notice.ts'
import { revisionWith } from '../../core/api/revision.ts'
import type { MembersDocument } from '../../core/api/documents.ts'
import { membersText } from '../http/plain-text.ts'

/** The merged answers of a topology's sources, ready for a response. */
export interface MembersSnapshot {
  readonly revision: string
  /** The revision as a weak validator of RFC 9110, section 8.8.3. */
  readonly etag: string
  /** Differs whenever the members do. The revision also depends on the state of the sources. */
  readonly digest: bigint
  /** The time of the query for the oldest answer, in ms since the Unix epoch. */
  readonly at: number
  /** Sorted by name. */
  readonly members: readonly Member[]
  /** Gives the same answer with only these members. It keeps the revision of all. */
  only(members: readonly Member[]): MembersSnapshot
  /** Gives the `MembersDocument` as JSON, with all ages as of `time`. */
  render(time: number): string
  /** Gives the same as the body of a response: a long list as UTF-8, because encoding it for each caller takes longer than sending it. */
  body?(time: number): string | Uint8Array<ArrayBuffer>
  /**
   * Gives the same, compressed if that saves work: for a long list that many callers want. Then all of them share one text for up to a
   * second, so its ages can be that much too low. The headers of the response have the exact age.
   */
  pack(time: number, compress: Compress): string | Compressed
  /** Gives the outcome and the members as text, one fact on each line. */
  readonly lines: () => string
}

/** A text in gzip. */
export type Compressed = Uint8Array<ArrayBuffer>

/** Compresses a text with gzip. */
export type Compress = (text: string) => Compressed

/** The state of one source in a snapshot. */
export interface SourceEntry {
  readonly source: string
  readonly outcome: Observation['outcome']
  /** The time of the query for its last answer, or of the failed query if there is no answer. */
  readonly at: number
  readonly error?: ErrorInfo
  /** How long after `at` this function may repeat the same answer, in ms. */
  readonly holdsMs?: number | undefined
  /** The most members that an answer of this source can have. */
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
}

/** The options of {@link createSnapshot}. */
export interface SnapshotParts extends MergedMembers {
  topology: string
  sources: readonly SourceEntry[]
  /** The time of the query for the oldest answer, in ms since the Unix epoch. */
  at: number
  /** Whether a source is failing, so that its members come from an older answer. */
  stale: boolean
}

// A change of a large mesh wakes all its agents at once. But while nodes register one after the other, hardly two callers get the same list,
// and to compress it for each takes longer than to send it.
const PACKED_FROM = 3
const PACKED_MS = 1_000
// A shorter text fits into a few packets.
const LONG = 4_096
// A shorter text goes out faster than bytes: Node joins it to the headers.
const ENCODED_FROM = 16_384
const UTF8 = new TextEncoder()

/** Makes the snapshot that all callers share until the next answer of a source. */
export function createSnapshot(parts: SnapshotParts): MembersSnapshot {
  const { topology, sources, members, digest, at, stale } = parts
  const revision = revisionWith(digest, sources)
  const outcome = outcomeOf(sources)
  // The members are long, so they become text only once, and only if a caller wants them. The ages change, so the head is written at most
  // once per millisecond.
  let tailText: string | undefined
  let tailBytes: Uint8Array | undefined
  let lines: string | undefined
  let rendered: { time: number; head: string; text: string; bytes?: Uint8Array<ArrayBuffer> } | undefined
  let packed: { time: number; body: Compressed } | undefined
  let wanted = 0

  function headAt(time: number): string {
    const ageOf = (instant: number) => Math.max(0, time - instant)
    const head: Omit<MembersDocument, 'members'> = {
      topology,
      revision,
      outcome,
      ageMs: ageOf(at),
      stale,
      sources: sources.map(({ at: asked, ...entry }) => ({ ...entry, ageMs: ageOf(asked) })),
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
    only: (some) => createSnapshot({ ...parts, members: some }),
    render: (time) => renderOnce(time).text,
    body(time) {
      const document = renderOnce(time)
      if (document.text.length < ENCODED_FROM) return document.text
      tailBytes ??= UTF8.encode(tail())
      return (document.bytes ??= joined(UTF8.encode(document.head), tailBytes))
    },
    pack(time, compress) {
      if (packed !== undefined && Math.abs(time - packed.time) < PACKED_MS) return packed.body
      const { text } = renderOnce(time)
      if (++wanted < PACKED_FROM || text.length < LONG) return text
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
export function isNamed(etag: string, ifNoneMatch = ''): boolean {
  if (ifNoneMatch === etag) return true
  const tags = ifNoneMatch.split(',').map((tag) => tag.trim())
  return tags.some((tag) => tag === '*' || tag === etag || `W/${tag}` === etag)
}

/** Merges the outcomes. A topology without sources is `partial`, because no source has confirmed that it has no members. */
function outcomeOf(sources: readonly SourceEntry[]): Observation['outcome'] {
  const [first = 'partial', ...others] = new Set(sources.map(({ outcome }) => outcome))
  return others.length === 0 ? first : 'partial'
}
