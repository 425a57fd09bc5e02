import { fileURLToPath } from 'node:url'
import type { BuildOptions, Metafile } from 'esbuild'

/** Bundles the Worker as wrangler does, minified. */
export const WORKER_BUNDLE = {
  entryPoints: [fileURLToPath(new URL('../../functions/worker.ts', import.meta.url))],
  bundle: true,
  minify: true,
  write: false,
  metafile: true,
  format: 'esm',
  platform: 'neutral',
  mainFields: ['module', 'main'],
  conditions: ['workerd', 'worker', 'import'],
  external: ['node:*', 'buffer'],
} satisfies BuildOptions

/** Some files of the Worker, and how large they may be together, in bytes after minification. */
export interface Part {
  readonly name: string
  readonly files: RegExp
  readonly atMost: number
}

/** What each part costs the Worker. A file belongs to the first part that names it. */
export const PARTS: readonly Part[] = [
  { name: 'the warm-up', files: /warm-up\.ts$/, atMost: 1024 },
  { name: 'the health', files: /(core|functions)\/health\//, atMost: 9 * 1024 },
  {
    name: 'the registry and the callers that wait',
    files: /core\/(api\/lease|sources\/registry)\.ts$|functions\/.*(registry.*|long-poll|durable-object)\.ts$/,
    atMost: 14 * 1024,
  },
  {
    name: 'the source http and its HTTP client',
    files: /sources\/(json-path|http)\.ts$|runtime\/http\/request\.ts$/,
    atMost: 8 * 1024,
  },
  {
    name: 'the status page and answers in text',
    files: /runtime\/page\/|functions\/.*(routes\/.*|plain-text)\.ts$/,
    atMost: 11.5 * 1024,
  },
  { name: 'the source dns', files: /core\/sources\/dns\.ts$|sources\/dns\//, atMost: 9 * 1024 },
  // Half of it are the rules that decide.
  { name: 'members and plan', files: /./, atMost: 81.5 * 1024 },
]

/** The size of each part in a bundle, in bytes. */
export function sizesOf(metafile: Metafile): { part: Part; bytes: number; files: string[] }[] {
  const files = ownParts(partsOf(metafile)).filter(([, bytes]) => bytes > 0)
  return PARTS.map((part) => {
    const own = files.filter(([file]) => PARTS.find(({ files: pattern }) => pattern.test(file)) === part)
    return { part, bytes: own.reduce((sum, [, bytes]) => sum + bytes, 0), files: own.map(([file]) => file) }
  })
}

/** The size of a bundle in bytes, by source file. */
export function partsOf({ outputs }: Metafile): [file: string, bytes: number][] {
  return Object.values(outputs).flatMap(({ inputs }) =>
    Object.entries(inputs).map(([file, { bytesInOutput }]): [string, number] => [file, bytesInOutput]),
  )
}

/** The files that are not from a library. */
export function ownParts(parts: readonly [file: string, bytes: number][]): [file: string, bytes: number][] {
  return parts.filter(([file]) => !file.includes('node_modules/'))
}
