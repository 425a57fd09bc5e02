import { posix } from 'node:path'

/** A regular file in an archive. */
export interface TarEntry {
  /** Relative, with `/` as separator. */
  readonly path: string
  readonly content: Uint8Array
  readonly mode: number
}

const BLOCK_BYTES = 512
// The fields of a header, as offset and length: https://pubs.opengroup.org/onlinepubs/9699919799/utilities/pax.html#tag_20_92_13_06
const FIELDS = {
  name: [0, 100],
  mode: [100, 8],
  uid: [108, 8],
  gid: [116, 8],
  size: [124, 12],
  mtime: [136, 12],
  checksum: [148, 8],
  type: [156, 1],
  magic: [257, 8],
  prefix: [345, 155],
} as const
// The date that npm gives every file of a package. Some tools refuse dates before 1980.
const MTIME_SECONDS = Date.UTC(1985, 9, 26, 8, 15) / 1_000

/** Writes a ustar archive. It records no owner and no current time, so the same files always give the same bytes. */
export function writeTar(entries: readonly TarEntry[]): Buffer {
  const files = entries.flatMap((entry) => {
    const padding = (BLOCK_BYTES - (entry.content.length % BLOCK_BYTES)) % BLOCK_BYTES
    return [headerOf(entry), entry.content, Buffer.alloc(padding)]
  })
  return Buffer.concat([...files, Buffer.alloc(2 * BLOCK_BYTES)])
}

function headerOf({ path, content, mode }: TarEntry): Buffer {
  const header = Buffer.alloc(BLOCK_BYTES)

  function set(field: keyof typeof FIELDS, value: string | number): void {
    const [offset, length] = FIELDS[field]
    const text = typeof value === 'string' ? value : `${value.toString(8).padStart(length - 1, '0')}\0`
    if (Buffer.byteLength(text) > length) throw new RangeError(`The ${field} of ${path} is too long for a tar archive.`)
    header.write(text, offset)
  }

  set('prefix', posix.dirname(path))
  set('name', posix.basename(path))
  set('mode', mode)
  set('uid', 0)
  set('gid', 0)
  set('size', content.length)
  set('mtime', MTIME_SECONDS)
  set('type', '0')
  set('magic', 'ustar\u000000')
  // The checksum counts its own field as spaces.
  set('checksum', ' '.repeat(8))
  const sum = header.reduce((total, byte) => total + byte, 0)
  set('checksum', sum)
  return header
}
