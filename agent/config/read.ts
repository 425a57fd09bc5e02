import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Config, controllerOf, parseConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import { readCookieFile } from './cookie-file.ts'
import { fieldsOf, readYaml } from './yaml.ts'

/** Reads and validates a config file in YAML or JSON. `env` has the values for `${NAME}`. Throws `config` if the file has a mistake. */
export async function readConfig(file: string, env: Record<string, string | undefined>): Promise<Config> {
  const config = parseConfig(await readRawConfig(file), { file, env: withCookie(env) })
  const beam = controllerOf(config)
  if (beam?.cookieFile === undefined) return config
  const [cookie] = readCookieFile(beam.cookieFile)
  return { ...config, distribution: { beam: { ...beam, cookie } } }
}

/** As {@link readConfig}, for a command that only asks the sources. Nobody needs the cookie then, so it may be missing. */
export async function readSources(file: string, env: NodeJS.ProcessEnv): Promise<Config> {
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

/** Reads a config file as it is written, without its values for `${NAME}`. Throws `config` if there is none, or if it has a syntax error. */
export async function readRawConfig(file: string): Promise<unknown> {
  if (existsSync(file)) return await readYaml(file)
  const advice = 'rollcall init writes one, and --config FILE reads one from another place'
  throw new RollcallError('config', `[config] ${file}: expected a config file, got none: ${advice}`)
}

/**
 * The variables with RELEASE_COOKIE. If it is not set, it is the cookie that `erl` takes without `-setcookie`: that of this user, in
 * `~/.erlang.cookie`. The file is read only for a config that asks for the variable.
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
  const places = [HOME, XDG_CONFIG_HOME && join(XDG_CONFIG_HOME, 'erlang')].flatMap((folder) => {
    return folder ? [join(folder, '.erlang.cookie')] : []
  })
  const file = places.find((place) => existsSync(place))
  try {
    return file && readFileSync(file, 'utf8').trimEnd()
  } catch (cause) {
    // `sudo erl` makes such a file for root alone.
    const expected = `expected RELEASE_COOKIE, or a cookie in ${file} that this user can read`
    const message = `[config] ${expected}, got ${(cause as NodeJS.ErrnoException).code}`
    throw new RollcallError('config', message, { cause })
  }
}
