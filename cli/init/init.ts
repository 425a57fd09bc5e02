import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { RollcallError } from '../../core/common/error.ts'
import { readRawConfig } from '../../agent/config/read.ts'
import { mappingOf } from '../deploy/served.ts'
import { CONFIG, type FirstFiles } from './first-files.ts'
import { lambdaFiles } from './lambda.ts'
import { packRunningPackage } from './package-archive.ts'
import { firstFiles, type InitPlace } from './platform.ts'
import { workerFiles } from './worker.ts'
import type { CommonOptions } from '../shared/load-config.ts'
import { printLines } from '../shared/print.ts'

/** Writes a first config for the project, or a folder that deploys a function, and says the next command. Throws `usage` rather than overwrite a file. */
export async function init({ config }: CommonOptions, place?: string): Promise<number> {
  const { files, archives = {}, notes, next } = await filesFor(place, config)
  const contents = Object.entries({ ...files, ...archives }).map(
    ([path, content]) => [path === CONFIG ? config : path, content] as const,
  )
  const [present] = contents.find(([path]) => existsSync(path)) ?? []
  if (present !== undefined) {
    const expected = `expected no ${present} here, because it would be overwritten, got one`
    throw new RollcallError('usage', `[init] ${expected}: move it away to get a new one`)
  }
  for (const [path, content] of contents) write(path, content)
  // npx runs the command of the project, which is in no PATH.
  const program = process.env['npm_command'] === 'exec' ? 'npx rollcall' : 'rollcall'
  const command = config === CONFIG ? program : `${program} --config ${shellWord(config)}`
  const commands = next.map((line) => `  ${line.replace(/\brollcall(?= agent$)/, () => command)}`)
  printLines([...contents.map(([path]) => `wrote ${path}`), '', ...notes, '', 'next:', ...commands])
  return 0
}

async function filesFor(place: string | undefined, file: string): Promise<FirstFiles> {
  const { env } = process
  if (place !== 'worker' && place !== 'lambda')
    return await firstFiles(place as InitPlace | undefined, { folder: '.', env, pack: packRunningPackage })
  // A file that the user has named must exist.
  const raw = file === CONFIG && !existsSync(file) ? undefined : mappingOf(await readRawConfig(file), file)
  return (place === 'worker' ? workerFiles : lambdaFiles)(
    { raw, file, env },
    { archive: await packRunningPackage(), runsTypeScript: Boolean(process.features.typescript) },
  )
}

function shellWord(text: string): string {
  return /^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
}

function write(path: string, content: string | Uint8Array): void {
  try {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, content, { flag: 'wx' })
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    throw new RollcallError('usage', `[init] expected to write ${path}, got ${code}`, { cause })
  }
}
