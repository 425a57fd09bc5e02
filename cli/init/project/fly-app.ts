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
const SETTING = /^[ \t]*["']?(\w+)["']?[ \t]*=[ \t]*["'](\w[\w.-]*)["']/gm

/** Reads the config of the app named `wanted`, or else the project's main one. Undefined if there is none. */
export function readFlyApp(files: ProjectFiles, wanted?: string): FlyApp | undefined {
  const all = files
    .names('')
    .filter((file) => /^fly([.-][\w-]+)?\.toml$/.test(file))
    .map((file) => readConfig(files, file))
  const named = all.filter(({ name }) => name !== undefined && name === wanted)
  const app = mainOf(named) ?? mainOf(all)
  return app && { ...app, others: all.filter(({ name }) => name !== undefined && name !== app.name) }
}

function mainOf(all: readonly FlyConfig[]): FlyConfig | undefined {
  return all.find(({ file }) => file === 'fly.toml') ?? all.find(({ file }) => file.includes('prod')) ?? all[0]
}

function readConfig(files: ProjectFiles, file: string): FlyConfig {
  const [{ text } = { text: '' }] = files.read(file)
  const [top = '', ...tables] = text.split(/^[ \t]*\[/m)
  const { app, primary_region: region } = settingsIn(top)
  const env = settingsIn(tables.find((table) => /^[ \t]*env[ \t]*\]/.test(table)) ?? '')
  const settings = { file, text: plainSettings({ file, text }).text.replaceAll(/ ?= ?/g, '=') }
  return { file, name: app, region, env, settings }
}

function settingsIn(table: string): Record<string, string> {
  return Object.fromEntries([...table.matchAll(SETTING)].map(([, key = '', value = '']) => [key, value]))
}
