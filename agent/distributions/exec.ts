// The `exec` distribution, for clusters that do not use the Erlang distribution: the user's programs connect, disconnect and list.
import type { HostPort } from '../../core/common/host-port.ts'
import type { ExecDistributionConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import { excerpt } from '../../core/common/excerpt.ts'
import { hostOf, isShellSafe, type NodeName } from '../../core/model/node-name.ts'
import { hasMarkup, MARKUP_ADVICE, readNodeLines } from '../../core/model/node-list.ts'
import { readProgramOutput, runProgram } from '../../runtime/run-program.ts'
import type { Distribution } from './distribution.ts'

// Every plan needs the list and waits at most 10 s for it. The other calls can also be aborted by their caller.
const LIST_TIMEOUT_MS = 8_000
const CALL_TIMEOUT_MS = 60_000

/** What the distribution needs from its agent. */
interface ExecSeams {
  readonly self: NodeName
  /** The address that a source has, or last had, for a peer. A disconnect gets no address from the plan. */
  readonly addressOf?: ((node: NodeName) => Peer['address']) | undefined
}

/**
 * Creates the distribution. It replaces `{node}`, `{host}` and `{port}` in the programs' arguments. The host comes from the peer's address, or else
 * from its name. The `list` program prints one node name per line. To leave the cluster, it disconnects from each node.
 *
 * No argument gets a value that a shell would evaluate, not even as a whole argument: `ssh` and many scripts pass theirs on to a shell.
 */
export function createExecDistribution(config: ExecDistributionConfig, { self, addressOf }: ExecSeams): Distribution {
  const closing = new AbortController()

  async function list(): Promise<NodeName[]> {
    const text = await readProgramOutput(config.list, { signal: closing.signal, timeoutMs: LIST_TIMEOUT_MS })
    const { names, refused } = readNodeLines(text)
    // Do not skip a line without a name: it may be a connection, which would then look lost.
    const bad = refused.find((line) => hasMarkup(line) || !/^[!-~]+@[!-~]+$/.test(line))
    if (bad !== undefined) {
      const message = `distribution.exec.list printed ${excerpt(bad)}, which is not a node name. ${MARKUP_ADVICE}`
      throw new RollcallError('bad_output', message)
    }
    // No member can have an invalid or unsafe name.
    return names.filter((node) => isShellSafe(node) && node !== self)
  }

  async function call(template: readonly string[], { node, address, signal }: PeerCommand): Promise<void> {
    const command = fillIn(template, { node, address })
    await runProgram(command, { signal, timeoutMs: CALL_TIMEOUT_MS, template })
  }

  const disconnect = (node: NodeName, signal: AbortSignal) =>
    call(config.disconnect, { node, address: addressOf?.(node), signal })

  return {
    self,
    list,
    connect: (node, { address, signal }) => call(config.connect, { node, address, signal }),
    disconnect: (node, { signal }) => disconnect(node, signal),
    async leave() {
      const links = await list()
      await Promise.all(links.map((node) => disconnect(node, closing.signal)))
    },
    async close() {
      closing.abort()
    },
  }
}

interface Peer {
  readonly node: NodeName
  readonly address?: (Pick<HostPort, 'host'> & Partial<HostPort>) | undefined
}

type PeerCommand = Peer & { readonly signal: AbortSignal }

function fillIn(template: readonly string[], { node, address }: Peer): string[] {
  const values: Record<string, string | undefined> = {
    node,
    host: address?.host ?? hostOf(node),
    port: address?.port?.toString(),
  }
  return template.map((part) =>
    part.replace(/\{(node|host|port)\}/g, (_, key: string) => {
      const value = values[key]
      if (value === undefined) {
        throw new RollcallError(
          'no_address',
          `Cannot fill in {port} for ${node}, because its source gives no port. Add ports to the source, or remove {port} from distribution.exec.`,
        )
      }
      // The plan skips unsafe names, but the host of an address can be any string.
      if (isShellSafe(value)) return value
      throw new RollcallError(
        'bad_node_name',
        `The ${key} ${excerpt(value)} is not passed to the program, which could read it as an option or as shell code. Correct it in the source.`,
      )
    }),
  )
}
