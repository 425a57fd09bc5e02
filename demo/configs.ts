// The config files of the demo, as a user writes them.
import { MAX_CONTROL_BYTES } from '../core/config/control-path.ts'
import type { NodeName } from '../core/model/node-name.ts'

/** The config of `rollcall serve`. Only the discovery function knows the list of nodes. */
export function functionConfig(nodes: readonly NodeName[]): string {
  return `auth: local
topologies:
  demo:
    sources:
      - static: { nodes: [${nodes.join(', ')}] }
`
}

/** What an agent needs to find and dial the nodes. */
export interface AgentSettings {
  /** The JavaScript node that the agent is. */
  readonly node: NodeName
  readonly cookie: string
  readonly epmdPort: number
  readonly functionUrl: string
  /** The path of the control socket. At its default path, that of a killed agent would outlive the demo. */
  readonly control: string
}

/** The config of `rollcall agent`. Its only source is the discovery function. */
export function agentConfig({ node, cookie, epmdPort, functionUrl, control }: AgentSettings): string {
  return `node: ${node}
distribution:
  beam: { mode: member, cookie: ${cookie}, epmd: { port: ${epmdPort} } }
topologies:
  demo:
    interval: 1s
    sources:
      - function: { url: "${functionUrl}" }
agent: ${JSON.stringify(Buffer.byteLength(control) <= MAX_CONTROL_BYTES ? { control } : {})}
`
}
