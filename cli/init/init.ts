// `rollcall init`: writes the files that get a project started, and prints the next commands. project/ reads the
// project, strategies/ translates its libcluster or dns_cluster config into a source, and platform.ts picks the
// generator. Generators only return an `InitOutput`. This file writes it, after checking that nothing would be
// overwritten. Only upgrade/ replaces files.
import { existsSync } from 'node:fs'
import type { Command } from 'commander'
import { RollcallError } from '../../core/common/error.ts'
import { yieldToLoop } from '../../runtime/clock.ts'
import { requireAppName } from './deployment-name.ts'
import { CONFIG, type InitOutput } from './output.ts'
import { generateFunctionFiles } from './function.ts'
import { packRunningPackage } from './package-archive.ts'
import { generateInitFiles, type InitPlatform } from './platform.ts'
import { section } from './report.ts'
import { upgradeProjects } from './upgrade/upgrade.ts'
import { type FileEntry, writeFiles } from './write-files.ts'
import { FUNCTION_HOSTS, type FunctionHost } from '../shared/function-project.ts'
import type { CommonOptions } from '../shared/load-config.ts'
import { ownCommand } from '../shared/own-command.ts'
import { printLines, USAGE_EXIT_CODE } from '../shared/print.ts'
import { shellWord } from '../shared/shell-word.ts'

interface InitOptions extends CommonOptions {
  readonly app?: string
  readonly source?: readonly string[]
  readonly upgrade?: boolean
}

/** `isFileNamed`: whether `config` is the value of `--config`. */
type GivenOptions = InitOptions & { readonly isFileNamed: boolean }

const ONLY_FOR_FUNCTIONS = 'applies only to init worker, init lambda and init serve.'

/** Writes a config for the project, or a directory that deploys a discovery function. Throws `usage` rather than overwrite a file. */
export async function init(options: InitOptions, platform?: string, command?: Command): Promise<number> {
  const { config } = options
  requireAppName(options.app)
  const isFileNamed = command?.getOptionValueSource('config') === 'cli'
  if (options.upgrade) return await upgrade(platform, { ...options, isFileNamed })
  const {
    files,
    archives = {},
    libraries = {},
    directory,
    notes,
    next,
  } = await filesFor(platform, { ...options, isFileNamed })
  // A Ctrl-C that came meanwhile ends the command here, before anything is written.
  await yieldToLoop()
  const contents = Object.entries({ ...files, ...archives }).map(
    ([path, content]): FileEntry => [path === CONFIG ? config : path, content],
  )
  const paths = [...contents.map(([path]) => path), ...Object.keys(libraries).map((library) => `${library}/`)]
  const present = paths.find((path) => existsSync(path))
  if (present !== undefined) {
    const [taken] = present.split('/')
    const advice =
      present === config
        ? 'Rename or delete it, then run rollcall init again.'
        : `Rename the directory to ${taken}.old, then run rollcall init again. It keeps the deployment's name, which it reads there.`
    throw new RollcallError('usage', `${present} already exists. ${advice}`)
  }
  const copies = Object.entries(libraries).flatMap(([library, texts]) =>
    Object.entries(texts).map(([path, text]): FileEntry => [`${library}/${path}`, text]),
  )
  writeFiles([...contents, ...copies])
  const program = ownCommand()
  const agent = config === CONFIG ? program : `${program} --config ${shellWord(config)}`
  const commands = next.map((line) => line.replace(/\brollcall(?= agent$)/, () => agent))
  const remarks = notes.map((line) => line.replace(/(?<=^ {2})rollcall(?= init )/, () => program))
  const written = directory === undefined ? paths : [`${directory}/`]
  const ending = commands.length === 0 ? [] : ['', ...section('next:', commands)]
  printLines([...written.map((path) => `wrote ${path}`), '', ...remarks, ...ending])
  return 0
}

async function upgrade(platform: string | undefined, options: GivenOptions): Promise<number> {
  if (!isFunctionHost(platform)) throw new RollcallError('usage', `--upgrade ${ONLY_FOR_FUNCTIONS}`)
  if (options.source !== undefined || options.isFileNamed) {
    throw new RollcallError('usage', "--upgrade keeps the project's config. Remove --source and --config.")
  }
  const { isDone, lines } = await upgradeProjects(platform, { flag: options.app, pack: packRunningPackage })
  printLines(lines, isDone ? undefined : process.stderr)
  return isDone ? 0 : USAGE_EXIT_CODE
}

async function filesFor(platform: string | undefined, options: GivenOptions): Promise<InitOutput> {
  const { config: file, isFileNamed, app: flag, source: sources } = options
  const context = { directory: '.', env: process.env, flag, pack: packRunningPackage }
  if (isFunctionHost(platform)) {
    return await generateFunctionFiles(platform, { ...context, file, isFileNamed, sources })
  }
  if (sources !== undefined) throw new RollcallError('usage', `--source ${ONLY_FOR_FUNCTIONS}`)
  return await generateInitFiles(platform as InitPlatform | undefined, context)
}

function isFunctionHost(platform: string | undefined): platform is FunctionHost {
  return FUNCTION_HOSTS.some((host) => host === platform)
}
