import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { build, type BuildOptions, type Metafile } from 'esbuild'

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

/** The size of the Worker in bytes after gzip, with its libraries. */
export async function workerBytes(): Promise<number> {
  const { outputFiles } = await build(WORKER_BUNDLE)
  return gzipSync(outputFiles[0]?.contents ?? '').length
}

/** The size of a bundle in bytes, by source file. */
export function partsOf({ outputs }: Metafile): [file: string, bytes: number][] {
  return Object.values(outputs).flatMap(({ inputs }) =>
    Object.entries(inputs).map(([file, { bytesInOutput }]): [string, number] => [file, bytesInOutput]),
  )
}
