// esbuild helpers for bundles that start fast on Node.js. The Lambda handlers and the rollcall command both use them.
import { readFile } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import type { Metafile, Plugin } from 'esbuild'

/**
 * Loads each built-in module with `process.getBuiltinModule`. An `import` would read all of the module's exports, and some of them are getters
 * that load a lot of code. This also replaces `require` in CommonJS code, because an ES module has no `require`.
 */
export const nodeModules: Plugin = {
  name: 'node-modules',
  setup(bundler) {
    bundler.onResolve({ filter: /^(node:)?[a-z0-9_/]+$/ }, ({ path, kind, importer }) => {
      if (!isBuiltin(path)) return undefined
      // Keep a lazy import as it is: a chunk made of CommonJS exports only `default`, and the importer needs the named exports.
      return kind === 'dynamic-import'
        ? { path, external: true }
        : // One copy per importer, inside its chunk: a shared copy would be a one-line file that every start has to load.
          { path, namespace: 'node-modules', suffix: `?${importer}`, sideEffects: false, pluginData: kind }
    })
    bundler.onLoad({ filter: /./, namespace: 'node-modules' }, ({ path, suffix, pluginData: kind }) => {
      // Commander needs child_process only for commands that are separate programs. There are none, and loading it costs each start 6 ms.
      if (/child_process\?.*[/\\]commander[/\\]/.test(path + suffix)) return { contents: 'module.exports = {}' }
      const builtin = `process.getBuiltinModule(${JSON.stringify(path)})`
      return { contents: kind === 'import-statement' ? exportsOf(path, builtin) : `module.exports = ${builtin}` }
    })
  },
}

/**
 * Generates an ES module that re-exports a built-in module, so that esbuild can drop the unused exports. With CommonJS, esbuild would read
 * every export at run time, and Node.js would load whatever each needs: one export of `util` loads worker threads.
 */
function exportsOf(path: string, builtin: string): string {
  const names = Object.keys(process.getBuiltinModule(path) ?? {}).filter(
    (name) => /^[a-z]\w*$/i.test(name) && name !== 'default',
  )
  const lines = names.map(
    (name) => `const own_${name} = /* @__PURE__ */ (() => whole.${name})()\nexport { own_${name} as ${name} }`,
  )
  return [`const whole = /* @__PURE__ */ ${builtin}`, 'export default whole', ...lines].join('\n')
}

/**
 * Adds an unused import of the module `shared` to each of `lazyModules`, so that it and all its imports become one chunk. esbuild otherwise makes
 * a chunk for each set of lazy modules that share code, and each start loads these one by one. All paths are absolute. `shared` must have no
 * top-level `await`: a lazy module that it waits for would wait for it in turn.
 */
export function shareChunk(shared: string, lazyModules: ReadonlySet<string>): Plugin {
  return {
    name: 'share-chunk',
    setup(bundler) {
      bundler.onLoad({ filter: /\.[jt]s$/ }, async ({ path }) => {
        if (!lazyModules.has(path)) return undefined
        const contents = `${await readFile(path, 'utf8')}\nimport ${JSON.stringify(shared)}\n`
        return { contents, loader: path.endsWith('.ts') ? 'ts' : 'js' }
      })
    },
  }
}

/** Throws for imports that esbuild accepts but that would fail at run time, and only in the command that uses them. */
export function assertRunnableBundle({ inputs, outputs }: Metafile): void {
  for (const [output, { entryPoint = '', imports }] of Object.entries(outputs)) {
    const required = imports.find(({ kind }) => kind === 'require-call')
    if (required !== undefined) {
      throw new Error(`${output} still requires ${required.path}, but an ES module has no require. Bundle that module.`)
    }
    // A chunk made of CommonJS exports only `default`. A named import from it would be undefined.
    if (inputs[entryPoint]?.format === 'cjs') {
      throw new Error(
        `Cannot import the CommonJS module ${entryPoint} lazily. Use a named import in a module that is itself loaded lazily.`,
      )
    }
  }
}
