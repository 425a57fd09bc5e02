// The `epmd` source, which replaces libcluster's LocalEpmd and ErlangHosts: it asks the epmd of each host for its registered names.
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { RollcallError } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import { canonicalHost, hostOf } from '../../core/model/node-name.ts'
import { type EpmdSourceOptions, epmdOptionsSchema, nodesAt, readHosts } from '../../core/sources/epmd.ts'
import { type ParsedResponse, outcomeOf, together } from '../../core/sources/outcome.ts'
import { decodeUtf8, NOT_UTF8 } from '../../runtime/utf8.ts'
import type { Source, SourceContext } from '../../sources/source.ts'
import { epmdPortIn, registeredNames } from '../../beam/epmd/client.ts'
import type { SocketSeam } from '../../beam/open-socket.ts'

/** What the source takes from its process. A test may replace it. */
export interface EpmdSeams extends SocketSeam {
  /**
   * ERL_EPMD_PORT, HOME, ROOTDIR and ERL_ROOTDIR mean the same as for `erl`.
   * @default process.env
   */
  env?: Readonly<Record<string, string | undefined>>
  /**
   * The first directory to search for a relative hosts file.
   * @default process.cwd()
   */
  directory?: string
}

type HostsFileSearch = Required<Pick<EpmdSeams, 'env' | 'directory'>>

/**
 * Lists the nodes that are registered in the epmd of each host. A node that is not registered, such as an agent's hidden connection,
 * is not found. If a host does not respond, the result is `partial`. Throws the error of the first host, such as
 * `epmd_unreachable`, if no host responds; also `hosts_file_missing`, `hosts_file_empty` and `hosts_file_malformed`.
 */
export function createEpmdSource({
  env = process.env,
  directory = process.cwd(),
  ...sockets
}: EpmdSeams = {}): Source<EpmdSourceOptions> {
  return {
    options: epmdOptionsSchema,
    async look(options, context) {
      const at = context.now()
      const hosts = await hostsOf(options, { env, directory })
      const port = options.port ?? epmdPortIn(env)
      const parts = await Promise.all(hosts.map((host) => queryHost(host, { ...options, ...sockets, port }, context)))
      return { source: context.source, at, ...outcomeOf(together(parts)) }
    },
  }
}

async function queryHost(
  host: string,
  { port, match, timeout, openSocket }: EpmdSourceOptions & SocketSeam & { port: number },
  { self, source, signal }: SourceContext,
): Promise<ParsedResponse | RollcallError> {
  // Other nodes cannot reach this machine as localhost. Its nodes have the same host in their names as this node.
  const known = host === 'localhost' ? self && hostOf(self) : host
  if (known === undefined) {
    const message = `Source ${source} cannot name the nodes on localhost without a node name of its own. Set hosts to other host names or addresses.`
    throw new RollcallError('config', message)
  }
  try {
    const names = await registeredNames({ host, port, signal, openSocket, timeoutMs: Math.ceil(timeout) })
    const registered = names.map((each) => each.name)
    const wanted = [match].flat().join(' or ')
    const there = registered.length === 0 ? 'no node' : `${listNames(registered)}, and none matches ${wanted}`
    return { ...nodesAt(known, registered, match), emptyReasons: [{ reason: `epmd on ${host} has ${there}` }] }
  } catch (error) {
    signal.throwIfAborted()
    if (error instanceof RollcallError) return error
    throw error
  }
}

/** The hosts to query, each once, in a form to connect to. */
async function hostsOf({ hosts, hostsFile }: EpmdSourceOptions, seams: HostsFileSearch): Promise<string[]> {
  const given = hosts ?? (hostsFile === undefined ? ['localhost'] : [])
  const read = hostsFile === undefined ? [] : await readHostsFile(hostsFile, seams)
  const all = [...new Set([...[given].flat(), ...read].map(canonicalHost))]
  if (all.length > 0) return all
  throw new RollcallError(
    'hosts_file_empty',
    `${hostsFile} lists no hosts. Add one line for each, with its final period: 'box.internal'.`,
  )
}

/** Looks for a relative path in the same order as OTP. A file that exists but cannot be read is an error, and ends the search. */
async function readHostsFile(file: string, { env, directory }: HostsFileSearch): Promise<string[]> {
  const directories = [directory, env.HOME, env.ROOTDIR ?? env.ERL_ROOTDIR].filter((each) => each !== undefined)
  const paths = [...new Set(directories.map((each) => resolve(each, file)))]
  for (const path of paths) {
    const bytes = await readIfExists(path)
    if (bytes === undefined) continue
    const content = decodeUtf8(bytes)
    if (content === undefined) throw new RollcallError('hosts_file_malformed', `${path} ${NOT_UTF8}`)
    return readHosts(content, path)
  }
  throw new RollcallError('hosts_file_missing', `Hosts file not found at ${paths.join(' or ')}.`)
}

async function readIfExists(path: string): Promise<Buffer | undefined> {
  try {
    return await readFile(path)
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined
    throw new RollcallError('hosts_file_missing', `Cannot read the hosts file ${path} (${code}).`, { cause })
  }
}
