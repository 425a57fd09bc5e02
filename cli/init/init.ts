// `rollcall init`: writes the files that get a project started, and prints the next commands. project/ reads the project, strategies/ translates
// its libcluster or dns_cluster config into a source, and platform.ts picks the generator. Generators only return an `InitOutput`. This file does all
// the writing, after checking that nothing would be overwritten.
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { RollcallError } from '../../core/common/error.ts'
import { yieldToLoop } from '../../runtime/clock.ts'
import { requireAppName } from './deployment-name.ts'
import { CONFIG, type InitOutput } from './output.ts'
import { generateFunctionFiles } from './function.ts'
import { packRunningPackage } from './package-archive.ts'
import { generateInitFiles, type InitPlatform } from './platform.ts'
import type { CommonOptions } from '../shared/load-config.ts'
import { printLines } from '../shared/print.ts'
import { shellWord } from '../shared/shell-word.ts'

interface InitOptions extends CommonOptions {
  readonly app?: string
  readonly source?: readonly string[]
}

/** Writes a config for the project, or a directory that deploys a discovery function. Throws `usage` rather than overwrite a file. */
export async function init(options: InitOptions, platform?: string): Promise<number> {
  const { config } = options
  requireAppName(options.app)
  const { files, archives = {}, libraries = {}, notes, next } = await filesFor(platform, options)
  // A Ctrl-C that came meanwhile ends the command here, before anything is written.
  await yieldToLoop()
  const contents = Object.entries({ ...files, ...archives }).map(
    ([path, content]) => [path === CONFIG ? config : path, content] as const,
  )
  const paths = [...contents.map(([path]) => path), ...Object.keys(libraries).map((directory) => `${directory}/`)]
  const present = paths.find((path) => existsSync(path))
  if (present !== undefined) {
    const [directory] = present.split('/')
    const advice =
      present === config
        ? 'Rename or delete it, then run rollcall init again.'
        : `Rename the directory to ${directory}.old, then run rollcall init again. It keeps the deployment's name, which it reads there.`
    throw new RollcallError('usage', `${present} already exists. ${advice}`)
  }
  for (const [path, content] of contents) write(path, content)
  for (const [directory, library] of Object.entries(libraries)) {
    for (const [path, text] of Object.entries(library)) write(`${directory}/${path}`, text)
  }
  // Under npx, the command is installed in the project and is not on the user's PATH.
  const program = process.env['npm_command'] === 'exec' ? 'npx rollcall' : 'rollcall'
  const command = config === CONFIG ? program : `${program} --config ${shellWord(config)}`
  const commands = next.map((line) => `  ${line.replace(/\brollcall(?= agent$)/, () => command)}`)
  const remarks = notes.map((line) => line.replace(/(?<=^ {2})rollcall(?= init )/, program))
  printLines([...paths.map((path) => `wrote ${path}`), '', ...remarks, '', 'next:', ...commands])
  return 0
}

async function filesFor(platform: string | undefined, options: InitOptions): Promise<InitOutput> {
  const { config: file, app: flag, source: sources } = options
  const context = { directory: '.', env: process.env, flag, pack: packRunningPackage }
  if (platform === 'worker' || platform === 'lambda') {
    return await generateFunctionFiles(platform, { ...context, file, sources })
  }
  if (sources !== undefined) throw new RollcallError('usage', '--source applies only to init lambda and init worker.')
  return await generateInitFiles(platform as InitPlatform | undefined, context)
}

function write(path: string, content: string | Uint8Array): void {
  try {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, content, { flag: 'wx' })
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    throw new RollcallError('usage', `Cannot write ${path} (${code}).`, { cause })
  }
}
