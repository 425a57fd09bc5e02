// `rollcall init worker`: a wrangler project that deploys the discovery function to Cloudflare Workers. Its build step
// validates rollcall.yaml and converts it to JSON, which wrangler bundles with the Worker.
import { functionPart, variablesOf } from '../deploy/function-config.ts'
import { checkWorkerConfig } from '../deploy/worker.ts'
import { WRANGLER_FILE, wranglerCommand } from '../project/function-project.ts'
import { configForHost, functionConfigText } from './function-config.ts'
import {
  type HostOutput,
  type ProjectConfig,
  mainDirectory,
  monitorNotes,
  nameFunction,
  packageDirectory,
  withoutLiteralSecrets,
} from './function-directory.ts'
import { CONFIG } from './output.ts'
import type { PackageArchive } from './package-archive.ts'
import { TEMPLATES } from './templates.ts'

/** The check uses a function that wrangler calls experimental, so this pins the version that the tests use. */
export const WORKER_PACKAGES = { wrangler: '4.180.0' }

const FREE_PLAN =
  "Cloudflare's free plan allows 100,000 requests a day for each account, which is about ten nodes, counting each worker process and gateway. Beyond that, no new node finds its peers."

/** Generates the directory for `wrangler deploy`. Throws `config` if the config cannot work on a Worker. */
export function workerFiles(given: ProjectConfig, archive: PackageArchive): HostOutput {
  const { directory = mainDirectory('worker') } = given
  const { raw, notes, tokens } = configForHost(given.raw, { store: 'durable-object' })
  const deployed = withoutLiteralSecrets(functionPart(raw), given)
  const required = variablesOf(JSON.stringify(deployed.raw))
  const durable_objects = { bindings: [{ name: 'REGISTRY' }], code_update_strategy: { mode: 'immediate' } }
  const warnings: string[] = []
  const origin = { file: given.file, env: deployed.env, warn: (message: string) => void warnings.push(message) }
  checkWorkerConfig(deployed.raw, { secrets: { required }, durable_objects }, origin)
  const { name, notes: nameNotes } = nameFunction(given, 'worker')
  const content = {
    packages: WORKER_PACKAGES,
    files: {
      [CONFIG]: functionConfigText(deployed.raw),
      [WRANGLER_FILE]: settingsText(name, required),
      ...TEMPLATES.workerCode,
      '.gitignore': 'node_modules\n.wrangler\n.dev.vars*\n',
    },
    notes: [...notes, ...nameNotes, ...deployed.notes, FREE_PLAN, ...monitorNotes(raw)],
    next: [
      ...deployed.next,
      wranglerCommand('login'),
      // A Worker that does not exist yet gets its secrets only from a file.
      ...required.map((each) => `printf "${each}='%s'\\n" "$${each}" >> .dev.vars`),
      `${wranglerCommand('deploy')}${required.length > 0 ? ' --secrets-file .dev.vars' : ''}`,
    ],
  }
  return { ...packageDirectory(directory, content, archive), served: deployed.raw, tokens, warnings }
}

function settingsText(name: string, secrets: readonly string[]): string {
  const settings = TEMPLATES.wrangler
    .replace(/^name = .*/, `name = "${name}"`)
    .replace('functions/worker.ts', 'worker.js')
    .replace('functions/public', 'node_modules/rollcall/dist/functions/public')
    .replace(/^\[vars\].*/ms, '')
  return `${settings}# The secrets that rollcall.yaml uses as "\${NAME}". wrangler refuses to deploy while one of them is not set.
[secrets]
required = ${JSON.stringify(secrets)}

[build]
command = "node check.js"
watch_dir = ["worker.js", "rollcall.yaml"]
`
}
