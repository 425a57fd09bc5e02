// Bundles a Lambda handler with esbuild, so that a cold start loads only the code that the config needs.
import { basename, join } from 'node:path'
import { build, type Plugin } from 'esbuild'
import { nodeModules, assertRunnableBundle } from './node-modules.ts'

/** The entry point of the scheduled controller. */
export const SCHEDULED_ENTRY = join(import.meta.dirname, 'scheduled-handler.ts')

/** The installed package imports its optional clients lazily, which defeats tree shaking. This redirects those imports to the parts in use. */
const usedParts: Plugin = {
  name: 'used-parts',
  setup(bundler) {
    bundler.onResolve({ filter: /^(@aws-sdk\/client-|pg\/)/ }, ({ path, kind, importer, resolveDir }) => {
      if (kind !== 'dynamic-import' || !/dist.sources.optional$/.test(resolveDir)) return undefined
      if (path.startsWith('pg/')) return { path, namespace: 'as-module', pluginData: resolveDir }
      return { path: join(resolveDir, `../aws/${basename(importer, '.js')}-client.js`) }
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
  const { metafile } = await build({
    entryPoints: { index: entry },
    outdir: directory,
    outExtension: { '.js': '.mjs' },
    chunkNames: 'chunks/[name]-[hash]',
    bundle: true,
    splitting: true,
    minify: true,
    format: 'esm',
    platform: 'node',
    target: 'node24',
    // Prefer ES modules, which esbuild can tree-shake. That halves the bundle.
    mainFields: ['module', 'main'],
    plugins: [nodeModules, usedParts],
    metafile: true,
    logLevel: 'warning',
  })
  assertRunnableBundle(metafile)
}
