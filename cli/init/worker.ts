// `rollcall init worker`: a wrangler project that deploys the discovery function to Cloudflare Workers.
import { functionPart, variablesOf } from '../deploy/function-config.ts'
import { checkWorker, MAX_VARIABLE_BYTES } from '../deploy/worker.ts'
import {
  ALERT_GUIDE,
  configForHost,
  type HostOutput,
  type ProjectConfig,
  type Installation,
  jsonText,
  nameFunction,
  packageDirectory,
  topologiesWithRegistry,
  withoutLiteralSecrets,
} from './function-directory.ts'
import { TEMPLATES } from './templates.ts'

const DIRECTORY = 'rollcall-worker'
// The check uses a function that wrangler calls experimental, so this pins the version that the tests use.
const PACKAGES = { wrangler: '4.155.0' }

const WORKER = `import { createWorker } from 'rollcall/functions/worker'

export { RegistryObject } from 'rollcall/functions/worker'
export default createWorker()
`

const CHECK = `// wrangler runs this before it deploys. With an invalid config, the Worker would respond to every request with 503.
import { RollcallError } from 'rollcall/core'
import { checkWorker } from 'rollcall/deploy'
import { experimental_readRawConfig } from 'wrangler'

const file = 'wrangler.toml'
const { rawConfig } = await experimental_readRawConfig({ config: file })
try {
  checkWorker(rawConfig, { file, env: process.env }, console.warn)
  for (const [name, settings] of Object.entries(rawConfig.env ?? {})) {
    console.log(\`checking env.\${name}\`)
    checkWorker(settings, { file, env: process.env }, console.warn)
  }
} catch (error) {
  if (!(error instanceof RollcallError)) throw error
  console.error(error.message)
  process.exitCode = 2
}
`

/** Generates the directory for `wrangler deploy`. Throws `config` if the config cannot work on a Worker. */
export function workerFiles(given: ProjectConfig, installation: Installation): HostOutput {
  const { raw, notes } = configForHost(given, { store: 'durable-object' })
  const deployed = withoutLiteralSecrets(functionPart(raw), given)
  const config = variableText(deployed.raw)
  const required = variablesOf(config)
  const bindings = [{ name: 'REGISTRY' }]
  const worker = { vars: { ROLLCALL_CONFIG: config }, secrets: { required }, durable_objects: { bindings } }
  checkWorker(worker, { file: given.file, env: deployed.env })
  const { name, notes: nameNotes } = nameFunction(given, 'worker')
  const settings = TEMPLATES.wrangler
    .replace(/^name = .*/, `name = "${name}"`)
    .replace('functions/worker.ts', 'worker.js')
    .replace('functions/public', 'node_modules/rollcall/dist/functions/public')
    .replace(/'''.*'''/s, () => `'''\n${config}'''`)
  const directory = {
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
    notes: [
      ...notes,
      ...topologiesWithRegistry(raw).map(([topology]) => monitorNote(topology)),
      ...nameNotes,
      ...deployed.notes,
      `Change the config in ${DIRECTORY}/wrangler.toml. It is validated before each deployment.`,
    ],
    next: [
      ...deployed.next,
      'npx wrangler login',
      // A Worker that does not exist yet gets its secrets only from a file.
      ...required.map((each) => `printf "${each}='%s'\\n" "$${each}" >> .dev.vars`),
      `npx wrangler deploy${required.length > 0 ? ' --secrets-file .dev.vars' : ''}`,
    ],
  }
  return { ...packageDirectory(DIRECTORY, directory, installation), served: deployed.raw }
}

function monitorNote(topology: string): string {
  const path = `/v1/topologies/${encodeURIComponent(topology)}/health?strict`
  return `To notice a dead cluster, point an uptime monitor at ${path}: ${ALERT_GUIDE}.`
}

/** The config as JSON, indented if a variable has room for that. An apostrophe is escaped, because three of them end a string in TOML. */
function variableText(config: object): string {
  const escape = (text: string) => text.replaceAll("'", '\\u0027')
  const indented = escape(jsonText(config))
  return Buffer.byteLength(indented) <= MAX_VARIABLE_BYTES ? indented : escape(JSON.stringify(config))
}
