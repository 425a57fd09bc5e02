import { fieldsOf } from '../../../agent/config/yaml.ts'
import type { ProjectFile, ProjectFiles } from './project-files.ts'
import { plainSettings } from './settings.ts'

/** The app that a fly.toml describes. */
interface FlyConfig {
  /** Its path, which differs from `fly.toml` if the project has only files such as `fly.production.toml`. */
  readonly file: string
  /** Undefined if the file does not name its app. */
  readonly name: string | undefined
  readonly region: string | undefined
  /** The variables of `[env]` whose values are host names or plain words. */
  readonly env: Readonly<Record<string, string>>
  /** All its variables and commands. */
  readonly settings: ProjectFile
}

/** The app that `init` uses. */
export interface FlyApp extends FlyConfig {
  /** The project's configs that name other apps, such as one for staging. */
  readonly others: readonly FlyConfig[]
}

// These values go into commands and TOML without quoting, so they may have no other characters. A leading dash would make a flag.
const PLAIN_WORD = /^\w[\w.-]*$/

/** Reads the config of the app named `wanted`, or else the project's main one. Undefined if there is none. */
export async function readFlyApp(files: ProjectFiles, wanted?: string): Promise<FlyApp | undefined> {
  const paths = files.names('').filter((file) => /^fly([.-][\w-]+)?\.toml$/.test(file))
  const all = await Promise.all(paths.map((file) => readConfig(files, file)))
  const named = all.filter(({ name }) => name !== undefined && name === wanted)
  const app = mainOf(named) ?? mainOf(all)
  return app && { ...app, others: all.filter(({ name }) => name !== undefined && name !== app.name) }
}

function mainOf(all: readonly FlyConfig[]): FlyConfig | undefined {
  return all.find(({ file }) => file === 'fly.toml') ?? all.find(({ file }) => file.includes('prod')) ?? all[0]
}

async function readConfig(files: ProjectFiles, file: string): Promise<FlyConfig> {
  const [{ text } = { text: '' }] = files.read(file)
  const table = await parseToml({ file, text }, files)
  const { app, primary_region: region } = plainWordsIn(table)
  const settings = { file, text: plainSettings({ file, text }).text.replaceAll(/ ?= ?/g, '=') }
  return { file, name: app, region, env: plainWordsIn(table['env']), settings }
}

/** An invalid file is recorded as skipped, and has no keys. */
async function parseToml({ file, text }: ProjectFile, files: ProjectFiles): Promise<Record<string, unknown>> {
  const { parse, TomlError } = await import('smol-toml')
  try {
    return parse(text)
  } catch (error) {
    if (!(error instanceof TomlError)) throw error
    files.skip(file, `line ${error.line} is not valid TOML`)
    return {}
  }
}

function plainWordsIn(table: unknown): Record<string, string> {
  const entries = Object.entries(fieldsOf(table)).flatMap(([key, value]) =>
    typeof value === 'string' && PLAIN_WORD.test(value) ? [[key, value]] : [],
  )
  return Object.fromEntries(entries)
}
