// Collects what each node reports about itself, over one short-lived hidden connection per node. `doctor`, `plan` and `init` use it.
import type { BeamConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { atom, textOf } from '../../beam/etf/term.ts'
import { call, evaluate } from '../../beam/rpc.ts'
import { readTickTime } from '../../beam/tick-time.ts'
import { epmdOf } from '../../agent/distributions/erlang/diagnosis.ts'
import { wireNames } from '../../agent/distributions/erlang/identity.ts'
import { ALL_LINKS, type LinkType, readHiddenFlag, readLinks } from '../../agent/distributions/erlang/link-types.ts'
import { type BootView, viewBoot } from './boot.ts'
import { forEachNode, dialForCheck, STEP_MS, type DialTarget } from './node.ts'
import { findRings } from './hash-rings.ts'

/** What a listed node says about itself, or why it could not be asked. */
export type NodeView =
  | {
      /** The OTP release, such as `28`. */
      readonly release: string | undefined
      /** The nodes that it is connected to. */
      readonly links: ReadonlyMap<NodeName, LinkType>
      /** Whether it runs with `-hidden`. */
      readonly isHidden: boolean
      /** Its libraries whose hash rings can include hidden nodes. */
      readonly rings: readonly string[]
      /** How far its clock is ahead of this machine's, in ms. */
      readonly aheadMs: number
      /** Its `net_ticktime`. */
      readonly tickSeconds: number | undefined
      /** What it does at boot. Only with `checksBoot`, if the config has `boot`. */
      readonly boot: BootView | undefined
    }
  | { readonly error: unknown }

/** How to reach the nodes of a controller. */
interface ViewOptions {
  readonly beam: BeamConfig
  /** The name of the controller. The check connects under a name derived from it. */
  readonly self: NodeName
  /** Whether the config has no name for the controller. */
  readonly isDefaultName: boolean | undefined
  readonly env: Readonly<Record<string, string | undefined>>
  /** Whether each node also probes the controllers that it calls at boot. @default false */
  readonly checksBoot?: boolean
}

/** Asks each of these nodes for its connections. Closes the hidden connection right away, and opens no other. */
export async function viewNodes(
  nodes: readonly DialTarget[],
  { beam, self, isDefaultName = false, env, checksBoot = false }: ViewOptions,
): Promise<Map<NodeName, NodeView>> {
  const { cookie, tls } = beam
  const agentNames = wireNames(self, { isDefault: isDefaultName })
  const epmd = { port: epmdOf(beam, env).port }

  async function view({ node, address }: DialTarget): Promise<NodeView> {
    const { host, port = beam.port } = address ?? {}
    try {
      const connection = await dialForCheck(node, {
        self,
        agentNames,
        cookie,
        origin: beam,
        host,
        port,
        tls,
        epmd,
        stepTimeoutMs: STEP_MS,
      })
      try {
        const before = Date.now()
        const limits = { timeoutMs: STEP_MS }
        const [time, release] = await Promise.all([
          call(connection, 'erlang', 'system_time', [atom('millisecond')], limits),
          call(connection, 'erlang', 'system_info', [atom('otp_release')], limits),
        ])
        // The node responded between these two instants.
        const aheadMs = Number(time) - (before + Date.now()) / 2
        const [links, hidden, tickTime, rings, boot] = await Promise.all([
          evaluate(connection, ALL_LINKS, {}, limits),
          call(connection, 'init', 'get_argument', [atom('hidden')], limits),
          call(connection, 'net_kernel', 'get_net_ticktime', [], limits),
          findRings(connection, limits),
          checksBoot && beam.boot !== undefined ? viewBoot(connection, beam.boot, limits) : undefined,
        ])
        return {
          release: textOf(release),
          links: readLinks(links),
          isHidden: readHiddenFlag(hidden),
          rings,
          aheadMs,
          tickSeconds: readTickTime(tickTime),
          boot,
        }
      } finally {
        connection.close()
      }
    } catch (error) {
      return { error }
    }
  }

  const late = { error: new RollcallError('timeout', 'was not checked, because too many nodes are not responding.') }
  const views = await forEachNode(nodes, view, () => late)
  return new Map(nodes.map(({ node }, index) => [node, views[index] ?? late]))
}
