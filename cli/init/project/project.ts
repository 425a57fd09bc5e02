import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { listFiles, namesIn } from './list-files.ts'
import { readTerm, withoutComments, type ElixirTerm } from './elixir.ts'

/** What libcluster has been told in one topology. */
export interface ClusterTopology {
  readonly file: string
  readonly name: string
  /** The module of the strategy, as `Cluster.Strategy.Gossip`. */
  readonly strategy: string
  readonly config: Readonly<Record<string, ElixirTerm>>
}

/** What the Elixir code in a folder says about its nodes. */
export interface ElixirProject {
  /** The part before the `@` in the names of its nodes: that of its release, else of its application. */
  readonly basename: string | undefined
  readonly topologies: readonly ClusterTopology[]
  /** The query of dns_cluster, and the file that it is in. */
  readonly query: { readonly file: string; readonly value: ElixirTerm } | undefined
}

// The config for production comes first. In an umbrella project, each application can have these files.
const CONFIGS = ['runtime.exs', 'prod.exs', 'config.exs', 'dev.exs']
// Deep enough for any module name, and it ends the search in a loop of symbolic links.
const MAX_LIB_DEPTH = 8
const NAMED_LIST = /(?:([A-Za-z_]\w*)|"([^"\n]*)"):\s*(?=\[)/g
// As a child of the supervisor, or in the config that Phoenix makes.
const QUERY = /(?:\bDNSCluster,\s*(?:\[\s*)?query:|:?\bdns_cluster_query[:,])(?=\s)/g

/** Reads mix.exs, and the config of libcluster or dns_cluster. Code that is no plain value is left out. */
export function readProject(folder: string): ElixirProject {
  const roots = ['', ...namesIn(join(folder, 'apps')).map((app) => `apps/${app}/`)]
  /** The files with this name below a directory of the project, or of an application in its umbrella. */
  const read = (directory: string, name: string, depth = 0) =>
    roots
      .flatMap((root) => listFiles(join(folder, root, directory), { depth }).map((file) => root + directory + file))
      .filter((file) => file.split('/').at(-1) === name)
      .toSorted()
      .map((file) => ({ file, code: withoutComments(readFileSync(join(folder, file), 'utf8')) }))
  const files = [...CONFIGS.flatMap((name) => read('config/', name)), ...read('lib/', 'application.ex', MAX_LIB_DEPTH)]
  return {
    basename: basenameIn(read('', 'mix.exs').map(({ code }) => code)),
    topologies: files.flatMap(({ file, code }) => topologiesIn(code).map((topology) => ({ file, ...topology }))),
    query: files.flatMap(({ file, code }) => queriesIn(code).map((value) => ({ file, value })))[0],
  }
}

function basenameIn(projects: readonly string[]): string | undefined {
  const find = (pattern: RegExp) => projects.flatMap((code) => pattern.exec(code)?.[1] ?? [])
  const [release] = find(/\breleases:\s*\[\s*(\w+):/)
  const [app, ...others] = find(/\bapp:\s*:(\w+)/)
  return release ?? (others.length === 0 ? app : undefined)
}

function topologiesIn(code: string): Omit<ClusterTopology, 'file'>[] {
  return [...code.matchAll(NAMED_LIST)].flatMap(({ 0: { length }, 1: word, 2: quoted, index }) => {
    const written = readTerm(code, index + length)
    if (!isMapping(written) || typeof written.strategy !== 'string') return []
    const config = isMapping(written.config) ? written.config : {}
    return [{ name: word ?? quoted ?? '', strategy: written.strategy, config }]
  })
}

function queriesIn(code: string): ElixirTerm[] {
  return [...code.matchAll(QUERY)].flatMap(({ 0: { length }, index }) => {
    const query = readTerm(code, index + length)
    return query === undefined || query === 'ignore' ? [] : [query]
  })
}

function isMapping(value: ElixirTerm): value is Readonly<Record<string, ElixirTerm>> {
  return typeof value === 'object' && !Array.isArray(value)
}
