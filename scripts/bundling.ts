import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import type { BuildOptions, Plugin } from 'esbuild'
import { MANIFESTS } from '../cli/init/manifests.ts'
import { TEMPLATES } from '../cli/init/templates.ts'
import { nodeModules } from '../infra/aws/node-modules.ts'

export { refuseWhatFailsLater } from '../infra/aws/node-modules.ts'

const root = join(import.meta.dirname, '..')

/**
 * Replaces the modules that read the files of `rollcall init` by their texts: neither the package nor the single executable has the folder
 * infra.
 */
const manifests: Plugin = {
  name: 'manifests',
  setup(bundler) {
    bundler.onLoad({ filter: /[/\\]cli[/\\]init[/\\]manifests\.ts$/ }, () => ({
      contents: `export const MANIFESTS = ${JSON.stringify(MANIFESTS)}`,
    }))
    // Compressed, the code in these texts is a third as large, and no tool takes its imports for those of the bundle.
    bundler.onLoad({ filter: /[/\\]cli[/\\]init[/\\]templates\.ts$/ }, () => ({
      contents: `import { gunzipSync } from 'node:zlib'
export const TEMPLATES = JSON.parse(gunzipSync(Buffer.from('${gzipSync(JSON.stringify(TEMPLATES)).toString('base64')}', 'base64')))`,
    }))
  },
}

/** The options of esbuild for the command line, in the package and in the single executable. */
export const COMMAND_BUNDLE = {
  absWorkingDir: root,
  entryPoints: ['cli/main.ts'] as const,
  bundle: true,
  minify: true,
  platform: 'node',
  target: 'node20.19',
  // Prefer ES modules: esbuild can omit their unused code. That is half of the client of EC2.
  mainFields: ['module', 'main'],
  // The clients of AWS import bowser only in browsers. OpenTelemetry would look for the id of this machine; rollcall does not ask for it.
  external: ['bowser', './getMachineId-*'],
  // The build of yaml for Node is CommonJS, of which esbuild can omit nothing. Its build for browsers is an ES module.
  alias: { yaml: fileURLToPath(new URL('browser/index.js', import.meta.resolve('yaml/package.json'))) },
  plugins: [nodeModules, manifests],
  metafile: true,
  logLevel: 'warning',
} satisfies BuildOptions
