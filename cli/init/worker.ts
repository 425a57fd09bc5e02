import { configForFunction } from '../config/config.ts'
import { servedPart, variablesOf } from '../deploy/served.ts'
import { checkWorker, MAX_VARIABLE_BYTES } from '../deploy/worker.ts'
import type { FirstFiles } from './first-files.ts'
import { configOrFirst, type GivenConfig, type Installation, jsonText, packageFolder } from './function-folder.ts'
import { TEMPLATES } from './templates.ts'

const FOLDER = 'rollcall-worker'
// The check uses a function that wrangler calls experimental, so this is the version of the tests.
const PACKAGES = { wrangler: '4.155.0' }

const WORKER = `import { createWorker } from 'rollcall/functions/worker'

export { RegistryObject } from 'rollcall/functions/worker'
export default createWorker()
`

const CHECK = `// wrangler runs this before it deploys. With a wrong config, the Worker would answer every call with 503.
import { RollcallError } from 'rollcall/core'
import { checkWorker } from 'rollcall/deploy'
import { experimental_readRawConfig } from 'wrangler'

const file = 'wrangler.toml'
const { rawConfig } = await experimental_readRawConfig({ config: file })
try {
  checkWorker(rawConfig, { file, env: process.env })
  for (const [name, settings] of Object.entries(rawConfig.env ?? {})) {
    console.log(\`checking env.\${name}\`)
    checkWorker(settings, { file, env: process.env })
  }
} catch (error) {
  if (!(error instanceof RollcallError)) throw error
  console.error(error.message)
  process.exitCode = 2
}
`

/** A folder for `wrangler deploy`. Throws `config` if the config cannot work on a Worker, or has a secret that is written out. */
export function workerFiles(given: GivenConfig, installation: Installation): FirstFiles {
  const { raw, notes } = configOrFirst(given, { store: 'durable-object' })
  const config = variableText(servedPart(raw))
  const required = variablesOf(config)
  const bindings = [{ name: 'REGISTRY' }]
  checkWorker({ vars: { ROLLCALL_CONFIG: config }, secrets: { required }, durable_objects: { bindings } }, given)
  // It refuses a secret that is written out.
  configForFunction(raw, given.file)
  const settings = TEMPLATES.wrangler
    .replace('functions/worker.ts', 'worker.js')
    .replace('functions/public', 'node_modules/rollcall/dist/functions/public')
    .replace(/'''.*'''/s, () => `'''\n${config}'''`)
  const folder = {
    packages: PACKAGES,
    files: {
      'wrangler.toml': `${settings}
# The secrets in the config. wrangler refuses to deploy while one of them is not set.
[secrets]
required = ${JSON.stringify(required)}

[build]
command = "node check.js"
watch_dir = "worker.js"
`,
      'worker.js': WORKER,
      'check.js': CHECK,
      '.gitignore': 'node_modules\n.wrangler\n.dev.vars*\n',
    },
    notes: [...notes, `Change the config in ${FOLDER}/wrangler.toml. Each deployment checks it first.`],
    next: [
      'npx wrangler login',
      // A Worker that does not exist yet gets its secrets only from a file.
      ...required.map((name) => `printf "${name}='%s'\\n" "$${name}" >> .dev.vars`),
      `npx wrangler deploy${required.length > 0 ? ' --secrets-file .dev.vars' : ''}`,
    ],
  }
  return packageFolder(FOLDER, folder, installation)
}

/** The config as JSON, indented if a variable has room for that. An apostrophe is escaped, because three of them end a text in TOML. */
function variableText(config: object): string {
  const escape = (text: string) => text.replaceAll("'", '\\u0027')
  const indented = escape(jsonText(config))
  return Buffer.byteLength(indented) <= MAX_VARIABLE_BYTES ? indented : escape(JSON.stringify(config))
}
