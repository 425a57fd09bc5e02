import { parseToml } from '../../project/function-project.ts'
import type { ProjectFile, ProjectFiles } from './project-files.ts'

/** The app that a fly.toml describes. */
interface FlyConfig {
  /** Its path, which differs from `fly.toml` if the project has only files such as `fly.production.toml`. */
  readonly file: string
  /** Undefined if the file does not name its app. */
  readonly name: string | undefined
  readonly region: string | undefined
}

/** The app that `init` uses. */
export interface FlyApp extends FlyConfig {
  /** The project's configs that name other apps, such as one for staging. */
  readonly others: readonly FlyConfig[]
}

/** The name of a Fly app's config, also that of a further environment. */
export const FLY_FILE = /^fly([.-][\w-]+)?\.toml$/

// These values go into commands and TOML without quoting, so they may have no other characters. A leading dash would make a flag.
const PLAIN_WORD = /^\w[\w.-]*$/

/** Reads the config of the app named `wanted`, or else the project's main one. Undefined if there is none. */
export async function readFlyApp(files: ProjectFiles, wanted?: string): Promise<FlyApp | undefined> {
  const all = await Promise.all(files.find('', FLY_FILE).map(readConfig))
  const named = all.filter(({ name }) => name !== undefined && name === wanted)
  const app = mainOf(named) ?? mainOf(all)
  return app && { ...app, others: all.filter(({ name }) => name !== undefined && name !== app.name) }
}

function mainOf(all: readonly FlyConfig[]): FlyConfig | undefined {
  return all.find(({ file }) => file === 'fly.toml') ?? all.find(({ file }) => file.includes('prod')) ?? all[0]
}

async function readConfig({ file, text }: ProjectFile): Promise<FlyConfig> {
  const { app, primary_region: region } = await parseToml(file, text)
  return { file, name: plainWord(app), region: plainWord(region) }
}

function plainWord(value: unknown): string | undefined {
  return typeof value === 'string' && PLAIN_WORD.test(value) ? value : undefined
}
