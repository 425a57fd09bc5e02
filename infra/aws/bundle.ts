// Bundles a Lambda handler with esbuild, so that a cold start loads only the code that the config needs.
import { basename, join, resolve } from 'node:path'
import { type BuildOptions, build, type Plugin } from 'esbuild'
import { nodeModules, assertRunnableBundle, shareChunk } from './node-modules.ts'

/** The installed package imports its optional clients lazily, which defeats tree shaking. This redirects those imports to the parts in use. */
const usedParts: Plugin = {
  name: 'used-parts',
  setup(bundler) {
    bundler.onResolve({ filter: /^(@aws-sdk\/client-|pg\/)/ }, ({ path, kind, importer, resolveDir }) => {
      if (kind !== 'dynamic-import' || !/dist.sources.optional$/.test(resolveDir)) return undefined
      if (path.startsWith('pg/')) return { path, namespace: 'as-module', pluginData: resolveDir }
      return { path: join(resolveDir, `../bundle-stubs/${basename(importer, '.js')}-client.js`) }
    })
    bundler.onLoad({ filter: /./, namespace: 'as-module' }, ({ path, pluginData: resolveDir }) => ({
      contents: `export { default } from ${JSON.stringify(path)}`,
      resolveDir,
    }))
  },
}

/**
 * Bundles the discovery function, or another `entry`, into `directory`, for the handler `index.handler`. Each AWS client is a separate
 * chunk, loaded on first use. Lambda's built-in clients are not used: they can change after the deployment, and they load the whole EC2 API
 * for a single call.
 */
export async function bundle(directory: string, entry = join(import.meta.dirname, 'handler.ts')): Promise<void> {
  const options = {
    absWorkingDir: process.cwd(),
    entryPoints: { index: entry },
    outdir: directory,
    outExtension: { '.js': '.mjs' },
    chunkNames: 'chunks/[name]-[hash]',
    bundle: true,
    splitting: true,
    minify: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    // Prefer ES modules, which esbuild can tree-shake. That halves the bundle.
    mainFields: ['module', 'main'],
    plugins: [nodeModules, usedParts],
    metafile: true,
    logLevel: 'warning',
    logOverride: { 'ignored-bare-import': 'silent' },
  } satisfies BuildOptions
  const { metafile } = await build({ ...options, plugins: [...options.plugins, ...(await shareHostChunk(options))] })
  assertRunnableBundle(metafile)
}

/** Makes one chunk of the code that every cold start of the discovery function loads. As ten chunks it took a few percent more CPU time. */
async function shareHostChunk(options: BuildOptions): Promise<Plugin[]> {
  const { inputs } = (await build({ ...options, metafile: true, write: false })).metafile
  // The stub of a built-in module has a colon in its path, and then the path of its importer.
  const host = Object.keys(inputs).find((path) => /^[^:]*functions\/lambda-host\.[jt]s$/.test(path))
  if (host === undefined) return []
  const lazy = Object.values(inputs).flatMap(({ imports }) => imports.filter(({ kind }) => kind === 'dynamic-import'))
  return [shareChunk(resolve(host), new Set(lazy.map(({ path }) => resolve(path))))]
}
