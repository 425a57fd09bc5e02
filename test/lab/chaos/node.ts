import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Host } from '../../support/namespaces.ts'
import type { LogEntry } from './rollcall.ts'
import {
  AGENT_PORT,
  AGENT_TOKEN,
  BASENAME,
  COOKIE,
  EPMD_PORT,
  GIVEN_POLICY,
  INTERVAL_MS,
  TOPOLOGY,
} from './settings.ts'

/** A lost connection, as one of its two ends saw it. */
export interface Loss {
  readonly at: number
  readonly by: NodeName
  readonly of: NodeName
  readonly why: string
}

/** The processes of a node's host. A member is its own agent and its own epmd. */
export type Part = 'erl' | 'agent' | 'epmd'

/** The name of a part's process. */
export function programOf({ kind }: Pick<ChaosNode, 'kind'>, part: Part): string {
  if (part !== 'agent') return part
  return kind === 'member' ? 'member' : 'sidecar'
}

/** A node of the mesh on its own host. */
export interface ChaosNode {
  readonly name: NodeName
  readonly host: Host
  readonly kind: 'erlang' | 'member'
  /** The kinds of its agent's sources. */
  readonly sources: readonly string[]
  /** The connected nodes according to the node itself. For an Erlang node, this does not ask the sidecar. */
  links(): Promise<ReadonlySet<NodeName>>
  /** The connected nodes according to its agent. */
  readonly told: ReadonlySet<NodeName>
  /** Whether its epmd has the node; false if no epmd answers. */
  isRegistered(): Promise<boolean>
  /** The connections that were lost since the last call. */
  takeLosses(): Promise<Loss[]>
  /** The ids of the running processes. */
  readonly pids: ReadonlyMap<Part, number>
  log(): string
  kill(part: Part): Promise<void>
  start(part: Part): Promise<void>
  /** Calls back for each line of the agent's log. Returns a function that ends this. */
  onLog(listener: (entry: LogEntry) => void): () => void
  end(): Promise<void>
}

export interface NodeOptions {
  readonly host: Host
  readonly directory: string
  readonly sources: readonly object[]
  /** The path of the agent's state file. */
  readonly state: string
}

/** The name of the node on a host. */
export const nodeOn = ({ address }: Host): NodeName => `${BASENAME}@${address}`

/** Whether this is a node of the mesh. A sidecar that checks why its node was refused connects with another name, `remsh-rollcall-app@…`. */
export const isOfMesh = (node: unknown): node is NodeName => typeof node === 'string' && node.startsWith(`${BASENAME}@`)

/** Updates the set of connected nodes from an agent's events. */
export function follow(told: Set<NodeName>, { type, node }: LogEntry): void {
  if (!isOfMesh(node)) return
  if (type === 'nodeup') told.add(node)
  if (type === 'nodedown') told.delete(node)
}

/** Whether the epmd of a host has its node. It must be asynchronous, because the epmd may be writing to this process. */
export async function isRegistered({ enter }: Host): Promise<boolean> {
  const [program, ...args] = [...enter, 'epmd', '-port', String(EPMD_PORT), '-names']
  try {
    const { stdout } = await promisify(execFile)(program, args)
    return stdout.includes(`name ${BASENAME} at port `)
  } catch (error) {
    // No epmd answered.
    if ((error as { code?: unknown }).code === 1) return false
    throw error
  }
}

/** Writes the config of the node's agent. Returns its path. */
export async function writeConfig(
  mode: 'sidecar' | 'member',
  { host, directory, sources, state }: NodeOptions,
): Promise<string> {
  const file = join(directory, `${host.address}.json`)
  const config = {
    node: nodeOn(host),
    distribution: { beam: { mode, cookie: COOKIE } },
    topologies: { [TOPOLOGY]: { interval: `${INTERVAL_MS}ms`, sources, policy: GIVEN_POLICY } },
    agent: { listen: `${host.address}:${AGENT_PORT}`, token: AGENT_TOKEN, state },
    // A member logs each lost connection at this level.
    log: { level: 'debug' },
  }
  await writeFile(file, JSON.stringify(config))
  return file
}
