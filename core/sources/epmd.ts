// The options of the `epmd` source, the parser for `.hosts.erlang` files, and the filter for the names that an epmd lists.
import * as z from 'zod/mini'
import { RollcallError } from '../common/error.ts'
import { excerpt } from '../common/excerpt.ts'
import { portNumber } from '../model/member-schema.ts'
import { isErlangName, nodeName } from '../model/node-name.ts'
import { matches } from '../common/glob.ts'
import { singleValue, name, text, timeout } from '../schema/fields.ts'
import { expectedName } from '../model/parse-name.ts'
import type { SourceDescription } from './description.ts'
import { type ParsedResponse, collect, parseMember } from './outcome.ts'

/** Options of the `epmd` source after parsing; `timeout` in ms. */
export type EpmdSourceOptions = z.infer<typeof epmdOptionsSchema>

// All hosts are queried at once, each on its own socket. A cluster of BEAM nodes is far smaller.
const MAX_HOSTS = 512

const wrongHost = 'expected a host like box.internal, 10.0.0.5 or fd00::5'
const aHost = z.refine<string>(isHost, {
  error: ({ input }) => expectedName(`a@${String(input)}`, wrongHost),
})

/** The schema of the `epmd` source's options. */
export const epmdOptionsSchema = z.strictObject({
  name,
  hosts: z.optional(
    z.union([text.check(singleValue, aHost), z.array(text.check(aHost)).check(z.minLength(1), z.maxLength(MAX_HOSTS))]),
  ),
  hostsFile: z.optional(text),
  match: z._default(z.union([text.check(singleValue), z.array(text).check(z.minLength(1))]), '*'),
  port: z.optional(portNumber),
  timeout,
})

/** Describes the `epmd` source for editors, the reference and the tests. */
export function describeEpmd(): SourceDescription {
  return {
    summary:
      'The nodes that are registered with epmd. Replaces libcluster LocalEpmd and ErlangHosts, and gen_cluster epmd_all.',
    example: '{ hosts: [box-1.internal, box-2.internal], match: app }',
    options: {
      hosts:
        "The hosts to query, as written in node names; localhost means this node's host, so a controller cannot use it. Default: localhost, unless hostsFile is set.",
      hostsFile:
        'A file with more hosts, in .hosts.erlang syntax. That name is searched for in the working directory, $HOME and $ROOTDIR.',
      match: 'Which registered names to include, with * wildcards.',
      port: 'The epmd port. Default: ERL_EPMD_PORT, then 4369.',
    },
    common: ['hosts', 'match'],
    secrets: [],
    shown: ['hosts', 'hostsFile', 'match', 'port'],
    optionRules: { hosts: { pattern: '^(\\w[\\w.-]*|[^,]*::[^,]*|([^:,]+:){6}.+)$', maxLength: 253 } },
  }
}

// Each pattern starts where the last one ended. A host in quotes needs no escapes, and an atom without quotes has no dots.
const BLANK = /(?:\s|%[^\n]*)*/y
const TERM = /'([^'\\\n]*)'|"([^"\\\n]*)"|([a-z]\w*)/y
const DOT = /\.(?=[\s%]|$)/y

/**
 * Reads the hosts in a file with the syntax of `.hosts.erlang`: atoms or strings, each followed by a dot, and comments. Throws
 * `hosts_file_malformed` with the line: like OTP, it reads the whole file or nothing.
 * https://www.erlang.org/doc/apps/kernel/net_adm.html#host_file/0
 */
export function readHosts(content: string, file: string): string[] {
  const hosts: string[] = []
  let at = 0
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at
    const found = pattern.exec(content)
    at += found?.[0].length ?? 0
    return found
  }
  const fail = (expected: string): never => {
    const line = content.slice(0, at).split('\n').length
    const got = at === content.length ? 'the end of the file' : excerpt(content.slice(at), 20)
    throw new RollcallError(
      'hosts_file_malformed',
      `${file}, line ${line}: expected ${expected}, got ${got}. Write each host in quotes and end it with a dot, as in 'box.internal'.`,
    )
  }
  for (take(BLANK); at < content.length; take(BLANK)) {
    const begin = at
    const [, atom, string, bare] = take(TERM) ?? fail('a host')
    const found = atom ?? string ?? bare ?? ''
    if (!isHost(found)) {
      at = begin
      fail('a host that is valid in a node name')
    }
    take(BLANK)
    if (take(DOT) === null) fail('a dot after the host')
    hosts.push(found)
  }
  if (hosts.length > MAX_HOSTS) {
    throw new RollcallError('hosts_file_malformed', `${file}: expected at most ${MAX_HOSTS} hosts, got ${hosts.length}`)
  }
  return hosts
}

// The `rpc` and `remote` commands of an Elixir release start a temporary node, such as `rpc-1a2b-app` for the node `app`.
const COMMAND_NODE = /^(?:rpc|rem)-[\da-f]{4}-(.+)$/

/**
 * Converts the matching names of an epmd to members. An invalid name is skipped with a warning. The temporary nodes of Elixir release commands
 * are skipped silently.
 */
export function nodesAt(host: string, names: readonly string[], match: EpmdSourceOptions['match']): ParsedResponse {
  const patterns = [match].flat()
  const isCommand = (registered: string) => names.includes(COMMAND_NODE.exec(registered)?.[1] ?? '')
  const isWanted = (registered: string) => patterns.some((pattern) => matches(pattern, registered))
  const chosen = names.filter((registered) => isWanted(registered) && !isCommand(registered))
  return collect(chosen.map((registered) => parseMember(nodeName(registered, host), 'epmd')))
}

function isHost(text: string): boolean {
  return isErlangName(nodeName('a', text))
}
