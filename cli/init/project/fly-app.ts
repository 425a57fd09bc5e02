import type { ProjectFiles } from './project-files.ts'

/** The app that a fly.toml describes. */
export interface FlyApp {
  /** Undefined if the file does not name its app. */
  readonly name: string | undefined
  readonly region: string | undefined
  /** The variables of `[env]` whose values are host names or plain words. */
  readonly env: Readonly<Record<string, string>>
}

// These values go into commands and TOML without quoting, so they may have no other characters. A leading dash would make a flag.
const SETTING = /^[ \t]*["']?(\w+)["']?[ \t]*=[ \t]*["'](\w[\w.-]*)["']/gm

/** Reads the project's fly.toml. Undefined if there is none. */
export function readFlyApp(files: ProjectFiles): FlyApp | undefined {
  if (!files.names('').includes('fly.toml')) return undefined
  const [{ text } = { text: '' }] = files.find('', /^fly\.toml$/)
  const [top = '', ...tables] = text.split(/^[ \t]*\[/m)
  const { app, primary_region: region } = settingsIn(top)
  return { name: app, region, env: settingsIn(tables.find((table) => table.startsWith('env]')) ?? '') }
}

function settingsIn(table: string): Record<string, string> {
  return Object.fromEntries([...table.matchAll(SETTING)].map(([, key = '', value = '']) => [key, value]))
}
