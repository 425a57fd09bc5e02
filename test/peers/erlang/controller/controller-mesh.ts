import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { startCli, temporaryFolder } from '../../../support/cli-process.ts'
import { type Epmd, type Peer, type PeerOptions, startEpmd, startErl } from '../erlang.ts'
import { compile } from '../client/erlang-client.ts'
import { until } from '../../../support/until.ts'

const APP = fileURLToPath(new URL('controller_app.erl', import.meta.url))
const CLI = fileURLToPath(new URL('../../../../cli/main.ts', import.meta.url))
/** The cookie of the nodes and their controllers. */
export const COOKIE = 'controlled'
// Only a limit for what never comes.
const LIMIT_MS = 40_000

/** An event in the log of an agent. */
export interface Logged {
  readonly type?: string
  readonly node?: string
  readonly code?: string
  readonly msg?: string
}

/** A controller in a process of its own. */
export interface Controller {
  /** Its events since its start, or those of one type. */
  events(type?: string): readonly Logged[]
  /** Waits until it has as many events of a type, or one that fits. Resolves with the last one. */
  emits(type: string, wanted?: number | ((event: Logged) => boolean)): Promise<Logged>
  /** With `SIGSTOP` it keeps its connections but does not answer. */
  signal(name: NodeJS.Signals): void
  /** Ends it, and waits for its end. @default SIGTERM */
  end(name?: NodeJS.Signals): Promise<void>
}

/** Nodes with an application on them, and controllers that read the same list of nodes. */
export interface ControlledMesh {
  readonly epmd: Epmd
  /** Starts a node with the application of `controller_app.erl`. */
  start(name: string, options?: Partial<PeerOptions>): Promise<Peer>
  /** Writes the list that all controllers read. */
  list(nodes: readonly (string | { node: string })[]): Promise<void>
  /** Starts a controller. `beam` is added to its options of the distribution. */
  control(options?: { name?: string; enter?: readonly string[]; beam?: object; cookie?: string }): Promise<Controller>
  /** Waits until these nodes are connected to each other and to no other node, and know each other's groups and global names. */
  whole(peers: readonly Peer[]): Promise<void>
  /** Ends everything that was started here. */
  end(): Promise<void>
}

/** What each node has noticed since the last call, as `{Ups,Downs,LostMessages}`. */
export function seen(peers: readonly Peer[]): Promise<string[]> {
  return Promise.all(peers.map(({ evaluate }) => evaluate('controller_app:seen()')))
}

/** Makes an epmd, a folder and the compiled application. Without `epmd`, the nodes need one of their own. `otp` is the oldest release of the nodes. */
export async function openControlledMesh({ otp, epmd: given }: { otp: string; epmd?: Epmd }): Promise<ControlledMesh> {
  const folder = await temporaryFolder({ nodes: '[]' })
  await compile(otp, folder.path, APP)
  const epmd = given ?? (await startEpmd())
  const peers: Peer[] = []
  const controllers: Controller[] = []

  async function start(name: string, options: Partial<PeerOptions> = {}): Promise<Peer> {
    const flags = ['-pa', folder.path, ...(options.flags ?? [])]
    const peer = await startErl({ name, cookie: COOKIE, epmdPort: epmd.port, ...options, flags })
    peers.push(peer)
    await peer.evaluate('controller_app:start()')
    return peer
  }

  const control: ControlledMesh['control'] = async ({
    name = 'rollcall@127.0.0.1',
    enter = [],
    beam,
    cookie = COOKIE,
  } = {}) => {
    const file = `${name}.json`
    const config = {
      node: name,
      distribution: { beam: { mode: 'controller', cookie, epmd: { port: epmd.port }, ...beam } },
      topologies: {
        web: {
          interval: '500ms',
          sources: [{ exec: { command: ['cat', join(folder.path, 'nodes')] } }],
          policy: { grace: '2s', confirm: '3s' },
        },
      },
    }
    await writeFile(join(folder.path, file), JSON.stringify(config))
    const [program, ...args] = [...enter, process.execPath, CLI]
    const { child, ended, says } = startCli(['agent', '--config', file], {
      cwd: folder.path,
      program: [program, ...args],
    })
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
        await until(`${type} from ${name}`, () => found() !== undefined, { timeoutMs: LIMIT_MS, hint: () => log })
        return found() ?? {}
      },
      signal: (signal) => void child.kill(signal),
      async end(signal = 'SIGTERM') {
        if (child.exitCode === null && child.signalCode === null) child.kill(signal)
        await ended
      },
    }
    controllers.push(controller)
    await says(/./)
    return controller
  }

  async function whole(members: readonly Peer[]): Promise<void> {
    const names = members.map(({ node }) => `'${node}'`).join()
    let answers: string[] = []
    async function isWhole(): Promise<boolean> {
      answers = await Promise.all(members.map(({ evaluate }) => evaluate(`controller_app:whole([${names}])`)))
      return answers.every((answer) => answer === 'whole')
    }
    const logs = () => controllers.flatMap((controller) => controller.events()).map((event) => JSON.stringify(event))
    await until(`one mesh of ${names}`, isWhole, {
      timeoutMs: LIMIT_MS,
      hint: () => [...answers, ...members.map(({ output }) => output()), ...logs()].join('\n'),
    })
    // Later messages of `global` would connect a node again that has just left.
    await Promise.all(members.map(({ evaluate }) => evaluate('global:sync()')))
  }

  return {
    epmd,
    start,
    control,
    whole,
    list: (nodes) => writeFile(join(folder.path, 'nodes'), JSON.stringify(nodes)),
    async end() {
      await Promise.all(controllers.map((controller) => controller.end('SIGKILL')))
      await Promise.all(peers.map((peer) => peer.kill()))
      if (given === undefined) await epmd.stop()
      await folder.remove()
    },
  }
}
