// The esbuild options for the rollcall command, shared by build.ts (the package) and binary.ts (the single executable).
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import type { BuildOptions, Plugin } from 'esbuild'
import { RULES } from '../cli/config/schema-rules.ts'
import { SOURCES } from '../cli/config/sources.ts'
import { TEMPLATES } from '../cli/init/templates.ts'
import { NAMING_SCRIPT } from '../cli/project/naming-script.ts'
import { nodeModules } from '../infra/aws/node-modules.ts'

export { assertRunnableBundle, shareChunk } from '../infra/aws/node-modules.ts'

const root = join(import.meta.dirname, '..')

/**
 * Inlines the files that `rollcall init` writes, in place of the modules that read them from infra/: the package has only part of that
 * directory, and the single executable has none of it.
 */
const manifests: Plugin = {
  name: 'manifests',
  setup(bundler) {
    bundler.onLoad({ filter: /[/\\]cli[/\\]project[/\\]naming-script\.ts$/ }, () => ({
      contents: `export const NAMING_SCRIPT = ${JSON.stringify(NAMING_SCRIPT)}`,
    }))
    // Compression shrinks the templates to a third, and keeps tools from mistaking their imports for the bundle's own.
    bundler.onLoad({ filter: /[/\\]cli[/\\]init[/\\]templates\.ts$/ }, () => ({
      contents: `import { gunzipSync } from 'node:zlib'
export const TEMPLATES = JSON.parse(gunzipSync(Buffer.from('${gzipSync(JSON.stringify(TEMPLATES)).toString('base64')}', 'base64')))`,
    }))
  },
}

/** Inlines the descriptions of the sources and the rules for editors, so that only the commands that print them load them. */
const descriptions: Plugin = {
  name: 'descriptions',
  setup(bundler) {
    bundler.onLoad({ filter: /[/\\]cli[/\\]config[/\\]sources\.ts$/ }, () => ({
      contents: `export const SOURCES = ${JSON.stringify(SOURCES)}`,
    }))
    bundler.onLoad({ filter: /[/\\]cli[/\\]config[/\\]schema-rules\.ts$/ }, () => ({
      contents: `export const RULES = ${JSON.stringify(RULES)}`,
    }))
  },
}

/** The esbuild options for the rollcall command. */
export const COMMAND_BUNDLE = {
  absWorkingDir: root,
  entryPoints: ['cli/main.ts'] as const,
  bundle: true,
  minify: true,
  platform: 'node',
  target: 'node26',
  // Prefer ES modules: esbuild can tree-shake them, which halves the EC2 client.
  mainFields: ['module', 'main'],
  // The AWS clients import bowser only in browsers. OpenTelemetry loads getMachineId only to detect the host id, which rollcall never requests.
  external: ['bowser', './getMachineId-*'],
  // yaml's Node.js build is CommonJS, which esbuild cannot tree-shake. Its browser build is an ES module.
  alias: { yaml: fileURLToPath(new URL('browser/index.js', import.meta.resolve('yaml/package.json'))) },
  // ws would otherwise require two optional native modules.
  define: { 'process.env.WS_NO_BUFFER_UTIL': 'true', 'process.env.WS_NO_UTF_8_VALIDATE': 'true' },
  plugins: [nodeModules, manifests, descriptions],
  metafile: true,
  logLevel: 'warning',
} satisfies BuildOptions
