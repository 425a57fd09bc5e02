import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { missingPrograms } from './programs.ts'

/** A host with its own network: a network namespace. */
export interface Host {
  readonly address: string
  /** Arguments before a program that run it on this host. */
  readonly enter: readonly string[]
  /** Unplugs its cable, or plugs it in again. */
  plug(isIn: boolean): void
  /** Starts it again as after a power loss: it knows none of its connections, and has closed none. Its programs are left without a network. */
  reboot(): void
}

export interface Network {
  readonly hosts: readonly Host[]
  /**
   * Drops all packets, or a share of them, from one host (or any) to another (or any). Returns a function that ends this and returns the
   * number of dropped packets. Needs nft.
   */
  lose(way: { from?: Host; to?: Host; percent?: number }): () => number
  /**
   * Drops all packets between two groups of hosts. Returns a function that ends this. Both happen for all pairs at
   * once: if one pair is repaired later than the others, `global` disconnects healthy nodes. Needs nft.
   */
  split(some: readonly Host[], others: readonly Host[]): () => void
  /** Arguments before a program that run it beside the bridge `br0`. The cable of the nth host is `veth<n>`. */
  readonly enterBridge: readonly string[]
  /** Removes everything that was created, even after an incomplete start. */
  remove(): void
}

const PATH = `${process.env.PATH}:/usr/sbin:/sbin`
let made = 0

/** Like {@link missingPrograms}, for tests that need network namespaces, which only root can create. */
export function missingNamespaces(): string | false {
  const missing = missingPrograms('ip')
  if (missing !== false) return missing
  if (mayMakeThem()) return false
  const line = 'needs network namespaces: run it as root, with CAP_NET_ADMIN and CAP_SYS_ADMIN'
  if (process.env.PEERS === 'required') throw new Error(`PEERS=required, and this test ${line}`)
  return line
}

function mayMakeThem(): boolean {
  const { name, remove } = claim()
  try {
    createBridge(name)
    return true
  } catch {
    return false
  } finally {
    remove()
  }
}

/** Adds a resolv.conf of its own to the arguments that run a program on a host. It ends with the program. */
export function withResolvConf(enter: Host['enter'], file: string): string[] {
  return [...enter, 'sh', '-c', 'mount --bind "$0" /etc/resolv.conf && exec "$@"', file]
}

/**
 * Creates the hosts 10.77.0.1, 10.77.0.2 … on one bridge, or fd00:77::1, fd00:77::2 … without IPv4. The names contain this process's id, so
 * that two runs do not collide.
 */
export function createNetwork(count: number, family: 4 | 6 = 4): Network {
  const { name, remove } = claim(count)
  try {
    createBridge(name)
    batch(
      undefined,
      hostNamespaces(name, count).map((each) => `netns add ${each}`),
    )
    const hosts = Array.from({ length: count }, (_, index) => createHost(name, index + 1, family))
    const { lose, split } = createLosses(name, hosts)
    return { hosts, lose, split, enterBridge: ['ip', 'netns', 'exec', name], remove }
  } catch (error) {
    remove()
    throw error
  }
}

/**
 * The bridge and the cables are in a namespace of their own, so the interfaces of the machine stay as they are. Other tests would notice a
 * change: Chromium fails its pending requests with ERR_NETWORK_CHANGED.
 */
function createBridge(name: string): void {
  ip('netns', 'add', name)
  batch(name, ['link add br0 type bridge', 'link set br0 up'])
}

function macOf(number: number): string {
  return `02:00:00:00:00:${number.toString(16).padStart(2, '0')}`
}

function createHost(name: string, number: number, family: 4 | 6): Host {
  const [namespace, cable] = [`${name}n${number}`, `veth${number}`]
  const address = family === 4 ? `10.77.0.${number}` : `fd00:77::${number}`
  // Without nodad, an IPv6 address cannot be used in its first second.
  const bound = family === 4 ? `${address}/24` : `${address}/64 nodad`
  const mac = macOf(number)

  function boot(): void {
    batch(name, [
      `link add ${cable} type veth peer name eth0 address ${mac} netns ${namespace}`,
      `link set ${cable} master br0 up`,
    ])
    batch(namespace, [`addr add ${bound} dev eth0`, 'link set lo up', 'link set eth0 up'])
  }

  boot()
  return {
    address,
    enter: ['ip', 'netns', 'exec', namespace],
    plug: (isIn) => ip('-n', name, 'link', 'set', cable, isIn ? 'up' : 'down'),
    reboot() {
      ip('-n', name, 'link', 'del', cable)
      batch(undefined, [`netns del ${namespace}`, `netns add ${namespace}`])
      boot()
    },
  }
}

/** The bridge drops the packets. Many kernels have no `tc netem`, but nft can drop packets at random too. */
function createLosses(name: string, hosts: readonly Host[]): Pick<Network, 'lose' | 'split'> {
  const numberOf = (host: Host) => hosts.indexOf(host) + 1
  const cableOf = (host: Host) => `"veth${numberOf(host)}"`
  const nft = (...args: string[]) => ip('netns', 'exec', name, 'nft', ...args)
  const chain = ['bridge', name, 'forward']
  let isMade = false

  function addRule(...match: string[]): () => number {
    if (!isMade) {
      nft('add', 'table', 'bridge', name)
      nft('add', 'chain', ...chain, '{ type filter hook forward priority 0; }')
      isMade = true
    }
    const added = nft('--echo', '--handle', 'add', 'rule', ...chain, ...match, 'counter', 'drop')
    const [, handle = ''] = /# handle (\d+)/.exec(added) ?? []
    return () => {
      const rule = nft('--handle', 'list', 'chain', ...chain)
        .split('\n')
        .find((line) => line.endsWith(` # handle ${handle}`))
      nft('delete', 'rule', ...chain, 'handle', handle)
      return Number(/counter packets (\d+)/.exec(rule ?? '')?.[1])
    }
  }

  /** An ARP lookup whose last request was dropped would fail new connections for up to a second after a repair. */
  function resolveNeighbours(host: Host, neighbours: readonly Host[]): void {
    const commands = neighbours.map(
      (other) => `neigh replace ${other.address} lladdr ${macOf(numberOf(other))} dev eth0 nud reachable`,
    )
    batch(`${name}n${numberOf(host)}`, commands)
  }

  return {
    lose({ from, to, percent = 100 }) {
      const source = from === undefined ? [] : ['iifname', cableOf(from)]
      const target = to === undefined ? [] : ['oifname', cableOf(to)]
      const lot = percent === 100 ? [] : ['numgen', 'random', 'mod', '100', '<', String(percent)]
      return addRule(...source, ...target, ...lot)
    },
    split(some, others) {
      const wayOf = (from: Host, to: Host) => `${cableOf(from)} . ${cableOf(to)}`
      const ways = some.flatMap((a) => others.flatMap((b) => [wayOf(a, b), wayOf(b, a)]))
      const removeRule = addRule(`iifname . oifname { ${ways.join(', ')} }`)
      return () => {
        for (const host of some) resolveNeighbours(host, others)
        for (const host of others) resolveNeighbours(host, some)
        removeRule()
      }
    },
  }
}

/** A unique name, and a function that removes the namespaces of the bridge and of `count` hosts. It also runs when the process ends. */
function claim(count = 0): { name: string; remove: () => void } {
  const name = `rollcall-${process.pid}-${made++}`
  function remove(): void {
    process.off('exit', remove)
    const created = [...hostNamespaces(name, count), name].filter((each) => existsSync(`/run/netns/${each}`))
    batch(
      undefined,
      created.map((each) => `netns del ${each}`),
    )
  }
  process.on('exit', remove)
  // A signal must also end the process with `exit`, unless another handler does that.
  if (made === 1) {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) {
      if (process.listenerCount(signal) === 0) process.once(signal, () => process.exit(1))
    }
  }
  return { name, remove }
}

function hostNamespaces(name: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${name}n${index + 1}`)
}

/** Runs commands of `ip` in one process, because its start costs more than they do. */
function batch(namespace: string | undefined, commands: readonly string[]): void {
  const options = { input: commands.join('\n'), stdio: 'pipe', env: { ...process.env, PATH } } as const
  execFileSync('ip', [...(namespace ? ['-n', namespace] : []), '-batch', '-'], options)
}

function ip(...args: string[]): string {
  return execFileSync('ip', args, {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, PATH },
  })
}
