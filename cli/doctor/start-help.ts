// The last section of doctor's output: the variables and commands with which to start a node that has no name, or the wrong name or cookie.
import { isIP } from 'node:net'
import type { BeamConfig } from '../../core/config/config.ts'
import { listNames } from '../../core/common/excerpt.ts'
import { basenameOf, hostOf, isLoopback, type NodeName } from '../../core/model/node-name.ts'
import { EPMD_PORT } from '../../beam/epmd/client.ts'
import { isLongName } from '../../beam/name-kind.ts'
import { epmdOf } from '../../agent/distributions/erlang/diagnosis.ts'
import { NAMING_SCRIPT } from '../project/naming-script.ts'
import { shellWord } from '../terminal/shell-word.ts'

/** How to start a node so that the others can connect to it. */
export interface StartHelp {
  /** The nodes that need it. */
  readonly nodes: readonly NodeName[]
  /** What the environment of the first of these nodes needs. A release reads all of it, and `iex` and `erl` read the names with ERL. */
  readonly variables: Readonly<Record<string, string>>
  /** The lines for rel/env.sh.eex, which names the node of a release on each machine. */
  readonly envFile: readonly string[]
  readonly iex: string
  readonly erl: string
}

// The cookie is a secret, so the help never shows it.
const COOKIE = '"$RELEASE_COOKIE"'
const SCRIPT = NAMING_SCRIPT.trimEnd()
// Programs get the whole script, so that their lines need no other file. People get these lines instead.
const EMBEDDED_SCRIPT = `# Copy clients/erlang/rollcall/priv/node-name.sh from the rollcall package to rel/.
<%= File.read!("rel/node-name.sh") %>`

/** Returns how to start these nodes, with the first one as the example, or undefined if there are none. `isLong` is the cluster's kind of name. */
export function startHelpFor(
  nodes: readonly NodeName[],
  { beam, env, isLong }: { beam: BeamConfig; env: NodeJS.ProcessEnv; isLong: boolean },
): StartHelp | undefined {
  const [listed] = nodes
  if (listed === undefined) return undefined
  const kind = isLong ? 'name' : 'sname'
  const host = isLongName(listed) === isLong ? hostOf(listed) : isLong ? 'ADDRESS' : 'HOST'
  const node = `${basenameOf(listed)}@${host}`
  const { port } = epmdOf(beam, env)
  const protocol = `${host.includes(':') ? 'inet6' : 'inet'}_${beam.tls === undefined ? 'tcp' : 'tls'}`
  const flags = [
    protocol !== 'inet_tcp' && `-proto_dist ${protocol}`,
    beam.tls !== undefined && '-ssl_dist_optfile /etc/mesh/ssl.conf',
  ].filter((flag) => flag !== false)
  return {
    nodes,
    variables: {
      RELEASE_DISTRIBUTION: kind,
      RELEASE_NODE: node,
      RELEASE_COOKIE: '<distribution.beam.cookie>',
      ...(port !== EPMD_PORT && { ERL_EPMD_PORT: String(port) }),
      ...(flags.length > 0 && { ERL_FLAGS: flags.join(' ') }),
    },
    envFile: namingLines(basenameOf(node), host, kind),
    iex: `iex --${kind} ${node} --cookie ${COOKIE} -S mix`,
    erl: `erl -${kind} ${node} -setcookie ${COOKIE}`,
  }
}

/** The lines that give each machine's node a name in the same form as the other nodes have. */
function namingLines(basename: string, host: string, kind: 'name' | 'sname'): string[] {
  const isAddress = isIP(host) !== 0 || host === 'ADDRESS'
  if (isAddress && !isLoopback(host)) return [`node_basename=${shellWord(basename)}`, ...SCRIPT.split('\n')]
  const hostname = kind === 'name' ? '$(hostname -f)' : '$(hostname -s)'
  const own = isLoopback(host) ? host : hostname
  return [`export RELEASE_DISTRIBUTION=${kind}`, `export RELEASE_NODE="${basename}@${own}"`]
}

/** Formats the help as lines of text. */
export function describeStart({ nodes, variables, envFile, iex, erl }: StartHelp): string[] {
  const [first = '', ...others] = nodes
  const more = others.length === 0 ? '' : ` (likewise ${listNames(others)})`
  const indent = (lines: readonly string[]) => lines.map((line) => `    ${line}`)
  return [
    `How to start ${first} so that others can connect to it${more}`,
    '  in the environment of a release:',
    ...indent(
      Object.entries(variables).map(([name, value]) => `${name}=${value.includes(' ') ? `"${value}"` : value}`),
    ),
    '  or only the name, for all machines, in rel/env.sh.eex (mix release.init creates it):',
    ...indent(envFile.join('\n').replace(SCRIPT, EMBEDDED_SCRIPT).split('\n')),
    '  in a shell, with that RELEASE_COOKIE:',
    ...indent([iex, erl]),
  ]
}
