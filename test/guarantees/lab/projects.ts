// The projects that `init worker` and `init lambda` write, each bundled by its own tools. Links to this clone's
// packages take the place of `npm install`, which test/package/ covers.
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, readFile, symlink } from 'node:fs/promises'
import { findPackageJSON } from 'node:module'
import { dirname, join } from 'node:path'
import { parse } from 'yaml'
import { run } from '../../package/installed.ts'

export interface Project {
  /** The directory of the bundle. */
  readonly code: string
  readonly config: object
  readonly token: string
}

export interface WorkerProject extends Project {
  readonly compatibilityDate: string
  readonly compatibilityFlags: readonly string[]
}

const ROOT = join(import.meta.dirname, '../../..')
export const WRANGLER = join(ROOT, 'test/node_modules/wrangler')
// The banner would check for a newer version.
const OFFLINE = ['unshare', '--net', 'env', 'WRANGLER_SEND_METRICS=false', 'WRANGLER_HIDE_BANNER=true'] as const
const bin = dirname(process.execPath)

export async function buildWorker(cli: string, directory: string): Promise<WorkerProject> {
  const { cwd, token } = await init('worker', { cli, directory }, { wrangler: WRANGLER })
  const wrangler = join(WRANGLER, 'bin/wrangler.js')
  await run([...OFFLINE, 'node', wrangler, 'deploy', '--dry-run', '--outdir', 'dist'], { cwd, bin })
  const toml = await readFile(join(cwd, 'wrangler.toml'), 'utf8')
  const read = (pattern: RegExp) => JSON.parse(pattern.exec(toml)[1])
  return {
    code: join(cwd, 'dist'),
    config: parse(await readFile(join(cwd, 'rollcall.yaml'), 'utf8')),
    token,
    compatibilityDate: read(/^compatibility_date = (.*)/m),
    compatibilityFlags: read(/^compatibility_flags = (.*)/m),
  }
}

export async function buildLambda(cli: string, directory: string): Promise<Project> {
  const packages = {
    esbuild: join(ROOT, 'node_modules/esbuild'),
    '@aws-sdk': join(ROOT, 'infra/aws/node_modules/@aws-sdk'),
  }
  const { cwd, token } = await init('lambda', { cli, directory }, packages)
  await run(['node', '--eval', "import('./bundle.ts').then(({ bundle }) => bundle('dist'))"], { cwd, bin })
  const config = parse(await readFile(join(cwd, 'rollcall.yaml'), 'utf8'))
  return { code: join(cwd, 'dist'), config, token }
}

async function init(host: string, { cli, directory }, packages: Record<string, string>) {
  const app = await mkdtemp(join(directory, 'app-'))
  const output = await run(['node', cli, 'init', host, '--app', 'rollcall'], { cwd: app, bin })
  const [, token] = /ROLLCALL_TOKEN=(\S+)/.exec(output) ?? assert.fail(output)
  const cwd = join(app, `rollcall-${host}`)
  await mkdir(join(cwd, 'node_modules'))
  for (const [name, target] of Object.entries({
    ...packages,
    rollcall: dirname(findPackageJSON(cli, import.meta.url)),
  })) {
    await symlink(target, join(cwd, 'node_modules', name))
  }
  return { cwd, token }
}
