// Hosts with a network, an epmd and a node each, as containers have. The first host is for the controller.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { bootFlags } from '../../../../cli/project/boot-flags.ts'
import { createNetwork, type Host, type Network } from '../../../support/namespaces.ts'
import { defaultRelease } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'
import {
  type ControlledMesh,
  type Controller,
  type ControllerOptions,
  COOKIE,
  openControlledMesh,
} from '../controller/controller-mesh.ts'
import { type Peer, type PeerOptions, startEpmd, startErl } from '../erlang.ts'

export const EPMD_PORT = 4369
/** A `net_setuptime` that no busy machine reaches, for a call that must end by itself. */
export const PATIENT_S = 60
/** The options of a controller that serves HTTP. */
export const LISTENS = { agent: { listen: '127.0.0.1:8788' } } satisfies ControllerOptions

/** How a node boots. */
export interface BootOptions extends Partial<PeerOptions> {
  /** @default the boot name of the first host */
  readonly calls?: readonly string[]
  /** Its `net_setuptime`. @default {@link PATIENT_S} */
  readonly waitsS?: number
}

/** What a node had when its first application could start. */
export interface AtStart {
  readonly peers: readonly string[]
  readonly hasJoined: boolean
  readonly names: readonly string[]
}

export interface BootedPeer extends Peer {
  readonly atStart: AtStart
}

export interface BootLab extends Pick<ControlledMesh, 'list'> {
  readonly network: Network
  /** The host with this number. 0 is that of the controller. */
  readonly host: (number: number) => Host
  bootName(number?: number): string
  /** Starts a controller that serves its epmd, and waits until it accepts calls. */
  control(options?: ControllerOptions & { on?: number }): Promise<Controller>
  /** Starts the epmd of a host, unless it runs. */
  startEpmd(number: number): Promise<void>
  /** Starts the node app@<address of a host>. Resolves when it has booted. */
  boot(number: number, options?: BootOptions): Promise<BootedPeer>
  /** Starts a hidden node beside the node of a host, which may still be booting. Resolves with a function that makes a call in that node. */
  observe(number: number): Promise<(call: string) => Promise<string>>
  /** The status and the body of a response of the controller on the first host, which has the options {@link LISTENS}. */
  get(path: string): Promise<string>
  /** Waits until a controller watches the node of a host, which may still be booting. */
  watched(number: number): Promise<void>
}

const NOTE = `persistent_term:put(at_start, [nodes(), [persistent_term:get(rollcall_joined, false)], global:registered_names()])`

/** The arguments of `erl` that the lines of `vm.args` stand for. */
export function callFlags(names: readonly string[]): string[] {
  return names.length === 0 ? [] : bootFlags(names).flatMap((line) => line.replaceAll('"', '').split(' '))
}

/** Creates the hosts. The controllers' source lists a node that does not run, and so tells them the basename. */
export async function openBootLab(
  t: TestContext,
  { otp = defaultRelease, hosts = 5, family = 4 }: { otp?: string; hosts?: number; family?: 4 | 6 } = {},
): Promise<BootLab> {
  const network = createNetwork(hosts, family)
  const mesh = await openControlledMesh({ otp, epmd: { port: EPMD_PORT, pid: 0, stop: async () => undefined } })
  const endings: (() => Promise<void>)[] = []
  const epmds = new Map<number, ReturnType<typeof startEpmd>>()
  t.after(async () => {
    await mesh.end()
    await Promise.all(endings.map((end) => end()))
    await Promise.all(Array.from(epmds.values(), async (epmd) => await (await epmd).stop()))
    network.remove()
  })
  const host = (number: number) => network.hosts[number] ?? assert.fail(`no host ${number}`)
  const bootName = (number = 0) => `boot@${host(number).address}`
  await mesh.list([`app@${host(0).address}`])

  async function ensureEpmd(number: number): Promise<void> {
    if (!epmds.has(number)) epmds.set(number, startEpmd({ port: EPMD_PORT, enter: host(number).enter }))
    await epmds.get(number)
  }

  async function boot(number: number, options: BootOptions = {}): Promise<BootedPeer> {
    const { calls = [bootName()], waitsS = PATIENT_S, flags = [], ...rest } = options
    const { address, enter } = host(number)
    await ensureEpmd(number)
    const own = ['+S', '1', '-kernel', 'net_setuptime', String(waitsS), ...callFlags(calls), ...flags, '-eval', NOTE]
    const carrier = family === 6 ? ['-proto_dist', 'inet6_tcp'] : []
    const peer = await startErl({
      name: `app@${address}`,
      cookie: COOKIE,
      epmdPort: EPMD_PORT,
      otp,
      enter,
      ...rest,
      flags: [...carrier, ...own],
    })
    endings.push(() => peer.kill())
    const noted = await peer.evaluate(
      '[[atom_to_list(Atom) || Atom <- lists:sort(List)] || List <- persistent_term:get(at_start)]',
    )
    const [peers, [hasJoined], names] = JSON.parse(noted) as [string[], [string], string[]]
    return { ...peer, atStart: { peers, hasJoined: hasJoined === 'true', names } }
  }

  async function observe(number: number): Promise<(call: string) => Promise<string>> {
    const { address } = host(number)
    const observer = await boot(number, { name: `observer@${address}`, calls: [], flags: ['-hidden'] })
    return (call) => observer.evaluate(`rpc:call('app@${address}', ${call})`)
  }

  return {
    network,
    host,
    bootName,
    boot,
    observe,
    list: (...given) => mesh.list(...given),
    startEpmd: ensureEpmd,

    async control({ on = 0, beam, ...options } = {}) {
      const controller = await mesh.control({
        name: `remsh-rollcall@${on}.test`,
        enter: host(on).enter,
        beam: { boot: bootName(on), epmd: { serve: true }, ...beam },
        ...options,
      })
      await until(
        'the boot listener',
        () => controller.events().some(({ msg }) => msg === 'listening for boot calls'),
        {
          hint: () => JSON.stringify(controller.events()),
        },
      )
      return controller
    },

    async get(path) {
      const [program, ...args] = [...host(0).enter, 'curl', '-sSi', '--noproxy', '*']
      const { stdout } = await promisify(execFile)(program, [...args, `http://${LISTENS.agent.listen}${path}`])
      return stdout.replace(/^\S+ (\d+).*?\r\n\r\n/s, '$1 ')
    },

    async watched(number) {
      const call = await observe(number)
      await until('a watcher in the booting node', async () =>
        (await call('erlang, whereis, [rollcall_controller]')).startsWith('<'),
      )
    },
  }
}

/** What a node has at its start if it has joined these peers. */
export function joined(peers: readonly Peer[], names: readonly string[] = []): AtStart {
  return { peers: peers.map(({ node }) => node).sort(), hasJoined: true, names }
}

/** What a node has at its start if it has not joined. */
export const ALONE: AtStart = { peers: [], hasJoined: false, names: [] }

/** Erlang code that registers the global name `leader`. */
export const BECOME_LEADER = 'global:register_name(leader, spawn(timer, sleep, [infinity]))'
