import { cp, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { CLI, type Ended, type Running, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { type Epmd, freeze, type Peer, type PeerOptions, startEpmd, startErl } from '../erlang.ts'
import { sharedModule } from '../client/erlang-client.ts'
import { soon, until } from '../../../support/until.ts'

const APP = fileURLToPath(new URL('controller_app.erl', import.meta.url))
/** The cookie of the nodes and their controllers. */
export const COOKIE = 'controlled'

/** An event in the log of an agent. */
export interface Logged {
  readonly type?: string
  readonly node?: string
  readonly code?: string
  readonly reason?: string
  readonly level?: number
  readonly msg?: string
  readonly url?: string
  readonly sides?: readonly string[][]
  readonly durationMs?: number
}

/** A controller in a process of its own. */
export interface Controller {
  /** Its events since its start, or those of one type. */
  events(type?: string): readonly Logged[]
  /** Waits until it has as many events of a type, or one that fits. Resolves with the last one. */
  emits(type: string, wanted?: number | ((event: Logged) => boolean)): Promise<Logged>
  /** Runs a command with its config. */
  run(...args: string[]): Promise<Ended>
  /** Rewrites its config file, with other options or with any text. */
  edit(changes: ControllerOptions | string): Promise<void>
  /** With `SIGSTOP` it keeps its connections but does not respond. */
  signal(name: NodeJS.Signals): void
  /** Sends `SIGSTOP`, and waits until the process has stopped. */
  freeze(): Promise<void>
  /** Ends it, and waits for its end. @default SIGTERM */
  end(name?: NodeJS.Signals): Promise<void>
}

/** The config of a controller, and where it runs. */
export interface ControllerOptions {
  /** With null, the config has no name. @default rollcall@127.0.0.1 */
  name?: string | null
  enter?: readonly string[]
  /** Added to the options of the distribution. */
  beam?: object
  agent?: object
  /** Replaces options of the topology. */
  topology?: object
  cookie?: string
  /** The program's entry. @default that of this tree */
  cli?: string
  /** The list that its source reads. @default the one of all controllers */
  list?: string
}

/** Nodes with an application on them, and controllers that read the same list of nodes. */
export interface ControlledMesh {
  readonly epmd: Epmd
  /** Starts a node with the application of `controller_app.erl`. */
  start(name: string, options?: Partial<PeerOptions>): Promise<Peer>
  /** Writes a list of nodes: by default the one that all controllers read. */
  list(nodes: readonly (string | { node: string; address?: object })[], list?: string): Promise<void>
  /** The config of a controller, before parsing. */
  configOf(options?: ControllerOptions): object
  /** Starts a controller. */
  control(options?: ControllerOptions): Promise<Controller>
  /** Runs a command with the config of a controller. */
  run(args: readonly string[], options?: ControllerOptions): Promise<Ended>
  /** Waits until these nodes are connected to each other and to no other node, and know each other's groups and global names. */
  untilFullMesh(peers: readonly Peer[]): Promise<void>
  /** Ends everything that was started here. */
  end(): Promise<void>
}

/** What each node has noticed since the last call, as `{Ups,Downs,LostMessages}`. */
export function seen(peers: readonly Peer[]): Promise<string[]> {
  return Promise.all(peers.map(({ evaluate }) => evaluate('controller_app:seen()')))
}

/** Sets up an epmd, a directory and the compiled application. Without `epmd`, the nodes need one of their own. `otp` is the oldest release of the nodes. */
export async function openControlledMesh({ otp, epmd: given }: { otp: string; epmd?: Epmd }): Promise<ControlledMesh> {
  const directory = await temporaryDirectory({ nodes: '[]' })
  await cp(await sharedModule(otp, APP), directory.path, { recursive: true })
  const epmd = given ?? (await startEpmd())
  const peers: Peer[] = []
  const controllers: Controller[] = []
  let configs = 0

  async function start(name: string, options: Partial<PeerOptions> = {}): Promise<Peer> {
    const flags = ['-pa', directory.path, ...(options.flags ?? [])]
    const peer = await startErl({ name, cookie: COOKIE, epmdPort: epmd.port, ...options, flags })
    peers.push(peer)
    await soon(`the application on ${name} to start`, peer.evaluate('controller_app:start()'))
    return peer
  }

  function configOf({
    name = 'rollcall@127.0.0.1',
    beam,
    agent,
    topology,
    cookie = COOKIE,
    list = 'nodes',
  }: ControllerOptions = {}): object {
    return {
      ...(name !== null && { node: name }),
      agent,
      distribution: { beam: { mode: 'controller', cookie, epmd: { port: epmd.port }, ...beam } },
      topologies: {
        web: {
          interval: '500ms',
          sources: [{ exec: { command: ['cat', join(directory.path, list)] } }],
          policy: { disconnect: 'absent', grace: '2s', confirm: '3s' },
          ...topology,
        },
      },
    }
  }

  /** Each config has a file of its own, and so a control socket of its own. */
  async function writeConfig(options: ControllerOptions): Promise<string> {
    const file = `config-${++configs}.json`
    await writeFile(join(directory.path, file), JSON.stringify(configOf(options)))
    return file
  }

  function startCommand(args: readonly string[], file: string, { enter = [], cli = CLI }: ControllerOptions): Running {
    const [program, ...first] = [...enter, process.execPath, cli]
    return startCli([...args, '--config', file], { cwd: directory.path, program: [program, ...first] })
  }

  async function control(options: ControllerOptions = {}): Promise<Controller> {
    const file = await writeConfig(options)
    const { child, ended, says } = startCommand(['agent'], file, options)
    let log = ''
    child.stderr?.on('data', (chunk: string) => (log += chunk))
    const controller: Controller = {
      events(type) {
        const events = log.split('\n').flatMap((line) => (line.startsWith('{') ? [JSON.parse(line) as Logged] : []))
        return type === undefined ? events : events.filter((event) => event.type === type)
      },
      async emits(type, wanted = 1) {
        const found = () => {
          const events = controller.events(type)
          return typeof wanted === 'number' ? events[Math.max(events.length, wanted) - 1] : events.find(wanted)
        }
        await until(`${type} from ${file}`, () => found() !== undefined, { hint: () => log })
        return found() ?? {}
      },
      run: (...args) => startCommand(args, file, options).ended,
      async edit(changes) {
        const text = typeof changes === 'string' ? changes : JSON.stringify(configOf({ ...options, ...changes }))
        await writeFile(join(directory.path, file), text)
      },
      signal: (signal) => void child.kill(signal),
      freeze: () => freeze(child),
      async end(signal = 'SIGTERM') {
        if (child.exitCode === null && child.signalCode === null) child.kill(signal)
        await ended
      },
    }
    controllers.push(controller)
    await says(/./)
    return controller
  }

  async function untilFullMesh(members: readonly Peer[]): Promise<void> {
    const names = members.map(({ node }) => `'${node}'`).join()
    let results: string[] = []
    async function isFullMesh(): Promise<boolean> {
      results = await Promise.all(members.map(({ evaluate }) => evaluate(`controller_app:full_mesh([${names}])`)))
      return results.every((result) => result === 'full_mesh')
    }
    const logs = () => controllers.flatMap((controller) => controller.events()).map((event) => JSON.stringify(event))
    await until(`one mesh of ${names}`, isFullMesh, {
      hint: () => [...results, ...members.map(({ output }) => output()), ...logs()].join('\n'),
    })
    // Later messages of `global` would connect a node again that has just left.
    await Promise.all(members.map(({ node, evaluate }) => soon(`global:sync() on ${node}`, evaluate('global:sync()'))))
  }

  return {
    epmd,
    start,
    control,
    untilFullMesh,
    configOf,
    run: async (args, options = {}) => await startCommand(args, await writeConfig(options), options).ended,
    async list(nodes, list = 'nodes') {
      await writeFile(join(directory.path, `${list}.next`), JSON.stringify(nodes))
      await rename(join(directory.path, `${list}.next`), join(directory.path, list))
    },
    async end() {
      await Promise.all(controllers.map((controller) => controller.end('SIGKILL')))
      await Promise.all(peers.map((peer) => peer.kill()))
      if (given === undefined) await epmd.stop()
      await directory.remove()
    },
  }
}
