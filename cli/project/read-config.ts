// Finds and reads the config of a command, also in the project of a discovery function and beside it.
import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { findConfig } from '../../agent/config/find.ts'
import { readConfigVariable } from '../../core/config/from-env.ts'
import { readRawConfig } from '../../agent/config/read.ts'
import { fieldsOf } from '../../agent/config/yaml.ts'
import { RollcallError } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import {
  deployedConfigFile,
  findProjects,
  isWranglerFile,
  projectIn,
  readWorkerSettings,
  wranglerFileIn,
} from './function-project.ts'

const DEFAULT_FILE = 'rollcall.yaml'

/** The config file without `--config`. The wrangler config of a Worker's project is the last choice. */
export function findCommandConfig(): string {
  const file = findConfig()
  return !existsSync(file) && projectIn('.')?.host === 'worker' ? wranglerFileIn('.') : file
}

/** Reads a config file, or the ROLLCALL_CONFIG in a wrangler config, without validating it. Throws `config`. */
export async function readCommandConfig(file: string): Promise<unknown> {
  if (isWranglerFile(file)) return await readWorkerVariable(file)
  const elsewhere = describeConfigElsewhere(file)
  if (elsewhere !== undefined) throw new RollcallError('config', elsewhere)
  return await readRawConfig(file)
}

/**
 * If the default file is missing, names the directories that have a function's config. One of them may be production
 * and another staging, so no command picks one.
 */
export function describeConfigElsewhere(file: string): string | undefined {
  const directories = file === DEFAULT_FILE && !existsSync(file) ? findProjects().map((each) => each.directory) : []
  if (directories.length === 0) return undefined
  const place = directories.length === 1 ? 'that directory' : 'one of these directories'
  return `Config file not found: ${file}. For the function's config, run this command in ${place}: ${listNames(directories)}.`
}

/** The wrangler config whose ROLLCALL_CONFIG is deployed instead of this file, if there is one. */
export async function findOverride(file: string): Promise<string | undefined> {
  const project = basename(file) === DEFAULT_FILE ? projectIn(dirname(file)) : undefined
  if (project?.host !== 'worker') return undefined
  const deployed = await deployedConfigFile(project)
  return isWranglerFile(deployed) ? deployed : undefined
}

async function readWorkerVariable(file: string): Promise<unknown> {
  const env = fieldsOf((await readWorkerSettings(file))['vars'])
  if ('ROLLCALL_CONFIG' in env) return readConfigVariable({ file, env })
  const advice = `The Worker's config belongs in ${join(dirname(file), DEFAULT_FILE)}.`
  throw new RollcallError('config', `${file} has no ROLLCALL_CONFIG under vars. ${advice}`)
}
