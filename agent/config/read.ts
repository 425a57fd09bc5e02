// Loads the config from a file. core/config/ validates it without any I/O; this directory adds what needs the machine: the file itself, the
// cookie, the host name and the environment.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { type Config, parseConfig } from '../../core/config/config.ts'
import { locatedError } from '../../core/config/text/error-position.ts'
import { valueAt, variableOf } from '../../core/schema/errors.ts'
import { RollcallError } from '../../core/common/error.ts'
import { readCookieFile, readCookieText } from './cookie-file.ts'
import { fieldsOf, readYaml } from './yaml.ts'

const NOT_NEEDED = 'not needed'

/**
 * Reads and validates a YAML or JSON config file. `env` has the values for `${NAME}`. Throws `config` if the file is invalid.
 *
 * @example
 * const config = await readConfig('rollcall.yaml', process.env)
 * await createAgent(config).start()
 */
export async function readConfig(file: string, env: Record<string, string | undefined>): Promise<Config> {
  return parseWholeConfig(await readRawConfig(file), { file, env })
}

/** The file that a config was read from, and the values for `${NAME}`. */
export interface FileOrigin {
  readonly file: string
  readonly env: NodeJS.ProcessEnv
}

/** Validates the result of {@link readRawConfig}, and reads the cookie. */
export function parseWholeConfig(raw: unknown, { file, env }: FileOrigin): Config {
  const config = parseConfig(raw, { file, env: withCookie(env) })
  if (config.distribution === undefined || !('beam' in config.distribution)) return config
  const { beam } = config.distribution
  const [cookie] = beam.cookieFile === undefined ? [beam.cookie] : readCookieFile(beam.cookieFile)
  const cookieOrigin = originOf(valueAt(raw, ['distribution', 'beam', 'cookie']), { file, env })
  return { ...config, distribution: { beam: { ...beam, cookie, ...(cookieOrigin && { cookieOrigin }) } } }
}

/** Where the cookie comes from, if it is written as a variable. */
function originOf(written: unknown, { file, env }: FileOrigin): string | undefined {
  const variable = variableOf(written)
  if (variable === undefined) return undefined
  if (env[variable]) return `the environment variable ${variable}`
  const fallback = variable === 'RELEASE_COOKIE' && env[variable] === undefined ? findCookieFile(env) : undefined
  return `${fallback ?? `the default in ${file}`}, because ${variable} is not set`
}

/**
 * Like {@link parseWholeConfig}, for a command that only talks to the running agent. It reads only what tells where
 * that agent listens, so the operator's shell needs neither the service's secrets nor its node name. The result has no
 * sources, and no real cookie.
 */
export function parseConfigForControl(written: unknown, { file, env }: FileOrigin): Config {
  const { node, distribution, agent } = fieldsOf(written)
  const { token, ...options } = fieldsOf(agent)
  // The token is needed only for `agent.listen`, where the agent says so if it is missing.
  const hasToken = hasAllVariables(token, env)
  const { beam } = fieldsOf(distribution)
  const raw = {
    node: hasAllVariables(node, env) ? node : undefined,
    // The default name of the agent depends on its mode.
    ...(beam !== undefined && { distribution: { beam: { mode: fieldsOf(beam)['mode'], cookie: NOT_NEEDED } } }),
    topologies: { any: { sources: [] } },
    agent: { ...options, ...(hasToken && { token }) },
  }
  try {
    return parseConfig(raw, { file, env })
  } catch (error) {
    throw locatedError(error, written, { file, env })
  }
}

/** Whether the environment has each variable that a value uses without a default. */
function hasAllVariables(written: unknown, env: NodeJS.ProcessEnv): boolean {
  const references = typeof written === 'string' ? [...written.matchAll(/\$\{(\w+)\}/g)] : []
  return references.every(([, variable = '']) => Boolean(env[variable]))
}

/** Like {@link parseWholeConfig}, for a command that only queries the sources. The cookie may be missing. */
export function parseConfigForSources(written: unknown, { file, env }: FileOrigin): Config {
  const { distribution } = fieldsOf(written)
  const { beam } = fieldsOf(distribution)
  const isBeam = typeof beam === 'object' && !Array.isArray(beam) && beam !== null
  const raw =
    isBeam && !('cookieFile' in beam)
      ? { ...fieldsOf(written), distribution: { ...fieldsOf(distribution), beam: { ...beam, cookie: NOT_NEEDED } } }
      : written
  return parseConfig(raw, { file, env })
}

/** Reads a config file without validating it or replacing `${NAME}`. Throws `config` if it does not exist or has a syntax error. */
export async function readRawConfig(file: string): Promise<unknown> {
  if (existsSync(file)) return await readYaml(file)
  const advice = 'Run rollcall init to choose a setup, or pass --config <file>.'
  throw new RollcallError('config', `Config file not found: ${file}. ${advice}`)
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

function findCookieFile({
  HOME,
  XDG_CONFIG_HOME = HOME && join(HOME, '.config'),
}: NodeJS.ProcessEnv): string | undefined {
  const candidates = [HOME, XDG_CONFIG_HOME && join(XDG_CONFIG_HOME, 'erlang')].flatMap((directory) => {
    return directory ? [join(directory, '.erlang.cookie')] : []
  })
  return candidates.find((candidate) => existsSync(candidate))
}

function readOwnCookie(env: NodeJS.ProcessEnv): string | undefined {
  const file = findCookieFile(env)
  if (file === undefined) return undefined
  const { text } = readCookieText(file, (problem, cause) => {
    // `sudo erl` creates a cookie file that only root can read.
    const advice = 'Set RELEASE_COOKIE, or put only the cookie into the file and make it readable for this user.'
    return new RollcallError('config', `The cookie file ${file} ${problem}. ${advice}`, { cause })
  })
  return text.trimEnd()
}
