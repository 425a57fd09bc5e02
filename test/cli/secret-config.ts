import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { parseConfig } from '../../core/config/config.ts'
import { isSecretOption } from '../../core/schema/redact.ts'
import { freePorts } from '../support/free-ports.ts'
import type { Database } from '../support/repeating-servers.ts'
import { exampleAt } from '../support/source-examples.ts'
import { textOptions } from './text-options.ts'

type PlainMap = Record<string, unknown>
type Path = readonly (string | number)[]

const all = textOptions().filter((path) => isSecretOption(path))
/** The options that hold a secret, but for those of {@link programs}: a config has either a cookie or these. */
export const secretOptions = all.filter((path) => path[1] !== 'exec')
/** The programs of `distribution.exec`. */
export const programs = all.flatMap(([, part, name]) => (part === 'exec' ? [String(name)] : []))

/** Texts of 16 to 40 characters, of ASCII or of everything, as they are or percent-encoded. */
export const secret = fc
  .oneof(
    fc.string({ unit: 'grapheme-ascii', minLength: 16, maxLength: 40 }),
    fc.string({ unit: 'grapheme', minLength: 16, maxLength: 40 }),
  )
  .chain((text) => fc.constantFrom(text, encodeURIComponent(text)))

/** Requires that a string has no 8 characters of a secret in a row. */
export function requireHidden(text: string, secrets: readonly string[], where: string): void {
  for (const each of secrets) {
    for (let at = 0; at + 8 <= each.length; at++) {
      const part = each.slice(at, at + 8)
      const found = text.indexOf(part)
      if (found >= 0)
        assert.fail(`${where} shows ${part} of ${each}: ${text.slice(Math.max(0, found - 300), found + 50)}`)
    }
  }
}

/** Sets the value at a path, and makes the maps and lists on the way. */
function put(target: PlainMap, [key = '', ...rest]: Path, value: unknown): void {
  if (rest.length === 0) target[key] = value
  else put((target[key] ??= typeof rest[0] === 'number' ? [] : {}) as PlainMap, rest, value)
}

/** Puts a secret into a config, in the form that it takes. It must reject the other form without a part of it. */
function putSecret(raw: PlainMap, path: Path, { text, database }: { text: string; database: Database }): string {
  const user = path.join('-')
  for (const form of [text, encodeURIComponent(text)]) {
    put(raw, path, path.at(-1) === 'url' ? `postgres://${user}:${form}@127.0.0.1:${database.port}/app` : form)
    database.passwords.set(user, form)
    try {
      parseConfig(raw, { file: 'rollcall.yaml', env: {} })
      return form
    } catch (error) {
      requireHidden((error as Error).message, [form], path.join('.'))
    }
  }
  return assert.fail(`expected a config that takes a secret at ${path.join('.')}`)
}

/** The options that a source needs besides the secret at `path`. */
function requiredFor([, , , , kind = '', ...option]: Path, url: string, gossipPort?: number): PlainMap {
  const bases: Readonly<Record<string, PlainMap>> = {
    consul: { url, service: 'web', basename: 'app' },
    exec: { command: ['cat'] },
    gossip: { port: gossipPort, interface: '127.0.0.1' },
    http: { url, node: '{name}' },
    postgres: { heartbeat: '100ms' },
    registry: { store: 'postgres' },
  }
  return {
    ...(bases[kind] ?? exampleAt(String(kind), url)),
    ...(option[0] === 'token' && option[1] && { token: { url } }),
  }
}

/** Creates the config of a controller with one secret. Its source asks the server at `url`. */
export function configWithSecret(path: Path, secret: string, url = 'https://api.test'): PlainMap {
  const [part, , , , kind = '', ...option] = path
  const source = part === 'topologies' ? { [kind]: requiredFor(path, url) } : { static: { nodes: ['app@10.0.0.1'] } }
  const beam = { mode: 'controller', cookie: 'short' }
  const raw = { distribution: { beam }, topologies: { web: { sources: [source] } } }
  const value = path.at(-1) === 'url' ? `postgres://app:${secret}@db.test/app` : secret
  put(raw, part === 'topologies' ? [part, 'web', 'sources', 0, kind, ...option] : path, value)
  // Some typos need an option after the secret.
  put(source, [Object.keys(source)[0], 'name'], 'last')
  return raw
}

/** Creates the configs of an agent and of a function. Each secret option has a secret of its own, in a source of its own. */
export async function fill(texts: readonly string[], url: string, database: Database) {
  const [port = 0, epmdPort, gossipPort] = await freePorts(3)
  const agent: PlainMap = {
    node: 'secrets@127.0.0.1',
    distribution: { beam: { mode: 'member', cookie: 'none', epmd: { port: epmdPort } } },
    topologies: { web: { interval: '100ms', sources: [] as PlainMap[] } },
    agent: { listen: `127.0.0.1:${port}`, state: 'state.json' },
  }
  const served: PlainMap = { topologies: { web: { sources: [] as PlainMap[] } } }
  const secrets = secretOptions.map((path, index) => {
    const [part, , , , kind = '', ...option] = path
    const [text = ''] = texts.slice(index)
    if (part !== 'topologies') return putSecret(agent, path, { text, database })
    const base = { ...requiredFor(path, url, gossipPort), name: `${kind}-${index}` }
    const config = kind === 'registry' ? served : agent
    const { sources } = (config.topologies as { web: { sources: PlainMap[] } }).web
    sources.push({ [kind]: structuredClone(base) })
    const form = putSecret(config, ['topologies', 'web', 'sources', sources.length - 1, kind, ...option], {
      text,
      database,
    })
    if (/^(http|postgres)$/.test(String(kind))) {
      const other = (served.topologies as { web: { sources: PlainMap[] } }).web.sources
      other.push(structuredClone(sources.at(-1) ?? {}))
    }
    return form
  })
  return { agent, served, secrets, port }
}
