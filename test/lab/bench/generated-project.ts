// The projects of `rollcall init`, installed from the npm registry and bundled by their own tools.
import assert from 'node:assert/strict'
import { mkdtemp, readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { parse } from 'yaml'
import { run } from '../../package/installed.ts'
import { type Serving, startServer } from './child.ts'

/** The checkout, and a directory for temporary files. */
export interface Place {
  readonly root: string
  readonly directory: string
}

/** A discovery function with a registry for the topology `web`. */
export interface GeneratedFunction {
  /** The entry file of its bundle. */
  readonly file: string
  /** Its `ROLLCALL_CONFIG`. */
  readonly config: string
  readonly token: string
}

const bin = dirname(process.execPath)

/** Bundles what `init lambda` writes. */
export async function generateLambda(place: Place): Promise<GeneratedFunction> {
  const { cwd, token } = await init('lambda', place)
  await run(['node', '--eval', "import('./bundle.ts').then(({ bundle }) => bundle('dist'))"], { cwd, bin })
  const config = JSON.stringify(parse(await readFile(join(cwd, 'rollcall.yaml'), 'utf8')))
  return { file: join(cwd, 'dist/index.mjs'), config, token }
}

/** Bundles what `init worker` writes. */
export async function generateWorker(place: Place): Promise<GeneratedFunction> {
  const { cwd, token } = await init('worker', place)
  const deploy = ['npx', 'wrangler', 'deploy', '--dry-run', '--outdir', 'dist']
  await run(['env', 'WRANGLER_SEND_METRICS=false', ...deploy], { cwd, bin })
  const config = JSON.stringify(parse(await readFile(join(cwd, 'rollcall.yaml'), 'utf8')))
  return { file: join(cwd, 'dist/worker.js'), config, token }
}

/** Starts what `init serve` writes, on a free port of the loopback. It writes its log to a file. */
export async function startGeneratedServer(place: Place): Promise<Serving & { readonly token: string }> {
  const { cwd, token } = await init('serve', place)
  const command = ['node_modules/.bin/rollcall', 'serve', '--port', '0']
  return { ...(await startServer(command, { root: cwd, log: join(cwd, 'log') })), token }
}

async function init(host: string, { root, directory }: Place): Promise<{ cwd: string; token: string }> {
  const project = await mkdtemp(join(directory, 'project-'))
  const output = await run(['node', join(root, 'cli/main.ts'), 'init', host, '--app', 'rollcall'], {
    cwd: project,
    bin,
  })
  const [, token] = /ROLLCALL_TOKEN=(\S+)/.exec(output) ?? assert.fail(output)
  const cwd = join(project, `rollcall-${host}`)
  await run(['npm', 'install', '--prefer-offline', '--no-audit', '--no-fund'], { cwd, bin })
  return { cwd, token }
}
