// Loads the config from a file. core/config/ validates it without any I/O; this directory adds what needs the machine: the file itself, the
// cookie, the host name and the environment.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Config, controllerOf, parseConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import { readCookieFile } from './cookie-file.ts'
import { fieldsOf, readYaml } from './yaml.ts'

/**
 * Reads and validates a YAML or JSON config file. `env` has the values for `${NAME}`. Throws `config` if the file is invalid.
 *
 * @example
 * const config = await readConfig('rollcall.yaml', process.env)
 * await createAgent(config).start()
 */
export async function readConfig(file: string, env: Record<string, string | undefined>): Promise<Config> {
  const config = parseConfig(await readRawConfig(file), { file, env: withCookie(env) })
  const beam = controllerOf(config)
  if (beam?.cookieFile === undefined) return config
  const [cookie] = readCookieFile(beam.cookieFile)
  return { ...config, distribution: { beam: { ...beam, cookie } } }
}

/** Like {@link readConfig}, for a command that only queries the sources. It does not need the cookie, so the cookie may be missing. */
export async function readConfigForSources(file: string, env: NodeJS.ProcessEnv): Promise<Config> {
  const written = await readRawConfig(file)
  const { distribution } = fieldsOf(written)
  const { beam } = fieldsOf(distribution)
  const isBeam = typeof beam === 'object' && !Array.isArray(beam) && beam !== null
  const raw =
    isBeam && !('cookieFile' in beam)
      ? { ...fieldsOf(written), distribution: { ...fieldsOf(distribution), beam: { ...beam, cookie: 'not needed' } } }
      : written
  return parseConfig(raw, { file, env })
}

/** Reads a config file without validating it or replacing `${NAME}`. Throws `config` if it does not exist or has a syntax error. */
export async function readRawConfig(file: string): Promise<unknown> {
  if (existsSync(file)) return await readYaml(file)
  throw new RollcallError('config', `Config file not found: ${file}. Run rollcall init, or pass --config <file>.`)
}

/**
 * Adds a default for RELEASE_COOKIE: the cookie that `erl` uses without `-setcookie`, from the user's `~/.erlang.cookie`. The file is read only
 * if the config refers to the variable.
 * https://www.erlang.org/doc/system/distributed.html#security
 */
export function withCookie(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  if (env['RELEASE_COOKIE'] !== undefined) return env
  return {
    ...env,
    get RELEASE_COOKIE() {
      return readOwnCookie(env)
    },
  }
}

function readOwnCookie({
  HOME,
  XDG_CONFIG_HOME = HOME && join(HOME, '.config'),
}: NodeJS.ProcessEnv): string | undefined {
  const candidates = [HOME, XDG_CONFIG_HOME && join(XDG_CONFIG_HOME, 'erlang')].flatMap((directory) => {
    return directory ? [join(directory, '.erlang.cookie')] : []
  })
  const file = candidates.find((candidate) => existsSync(candidate))
  try {
    return file && readFileSync(file, 'utf8').trimEnd()
  } catch (cause) {
    // `sudo erl` creates a cookie file that only root can read.
    const { code } = cause as NodeJS.ErrnoException
    const message = `Cannot read the cookie in ${file} (${code}). Set RELEASE_COOKIE, or make the file readable for this user.`
    throw new RollcallError('config', message, { cause })
  }
}
