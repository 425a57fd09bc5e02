import type { BootCallOptions } from '../../../beam/boot-listener.ts'
import { type Cookies, createCookies } from '../../../agent/controller/cookies.ts'
import type { NodeRecord } from '../../../agent/controller/node-record.ts'
import type { BootRules } from '../../../agent/distributions/driver.ts'
import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { SETUP_MS } from './beam.ts'
import type { CookieFiles } from './cookie-files.ts'
import type { AgentEnvironment } from './environment.ts'
import type { Machine } from './machine.ts'
import { connectorOf, creationOf, type WatchOptions } from './watch.ts'
import type { AgentView, Monitor } from './world.ts'

/** What the simulator keeps of one controller process. */
export interface ControllerHost {
  readonly cookies: Cookies
  /** The last record that it has dialled for each name, and the process that it has watched for that record. */
  readonly dialled: Map<NodeName, { record: NodeRecord; watched?: Machine }>
  /** Runs something in the process, unless it has ended. */
  readonly here: (run: () => void) => void
  hold?: BootCallOptions['hold']
}

export interface HostOptions extends WatchOptions {
  readonly cookieFiles: CookieFiles
  readonly monitors: readonly Monitor[]
  readonly isSplit: boolean
}

/** Gives a controller its simulated hidden connections, boot listener and cookie file. */
export function hostController(
  agent: AgentView,
  { here, known }: { here: ControllerHost['here']; known: readonly NodeName[] },
  options: HostOptions,
): AgentEnvironment['controls'] {
  const { cookieFiles, monitors, isSplit } = options
  function warn({ type, sides }): void {
    if (type === 'partition_healed') for (const monitor of monitors) monitor.partitionHealed?.(agent, sides)
  }
  const log = { debug() {}, info() {}, warn, error() {} }
  const cookies = createCookies({ cookie: '', cookieFile: 'cookie' }, log, () => [cookieFiles.read(agent.self)])
  const host: ControllerHost = { cookies, here, dialled: new Map() }
  agent.host = host
  const bootRules: BootRules = {
    graceMs: agent.policy.grace,
    canDecide: () => true,
    refusal: () => (agent.pauses > 0 ? new RollcallError('paused', 'The controller is paused.') : undefined),
    mayDial: () => false,
    onAdmitted() {},
    onStranger() {},
    onUnlisted() {},
    onResult({ node, result }) {
      if (result === 'joined') for (const monitor of monitors) monitor.bootJoined?.(agent, node)
    },
  }
  return {
    log,
    known,
    cookies,
    bootRules,
    settings: isSplit ? { discoversNames: true, isSplit } : {},
    connector: connectorOf(agent, options),
    async listenForBootCalls({ hold }) {
      host.hold = hold
      return 0
    },
  }
}

/** Boots a node as the kernel does with `sync_nodes_optional`: it calls each controller in turn, and waits for at most `net_setuptime`. */
export function boot(
  machine: Machine,
  [controller, ...others]: readonly NodeName[],
  options: HostOptions & { agents: ReadonlyMap<NodeName, AgentView> },
): void {
  const { beam, time, network, agents } = options
  machine.isBooting = controller !== undefined
  if (controller === undefined || machine.power !== 'up') return
  const gone = new AbortController()
  function next(): void {
    if (gone.signal.aborted) return
    gone.abort()
    boot(machine, others, options)
  }
  async function hold(host: ControllerHost): Promise<void> {
    const { node: name, cookie } = machine
    await host.hold({ name, cookie, creation: creationOf(machine), flags: 0n, address: undefined }, gone.signal)
    time.after(network.latencyMs(), next)
  }
  beam.meet(machine.node, controller, (error) => {
    const { host } = agents.get(controller) ?? {}
    if (error !== undefined || host?.hold === undefined || !host.cookies.all().includes(machine.cookie)) return next()
    time.after(SETUP_MS, next)
    host.here(() => void hold(host))
  })
}
