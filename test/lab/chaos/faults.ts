import type { NodeName } from '../../../core/model/node-name.ts'
import { type ChaosNode, type Part, programOf } from './node.ts'
import { BASENAME, ZONE } from './settings.ts'
import type { HostedMesh } from './hosted-mesh.ts'

/** A fault that lasts for some time. */
export interface Fault {
  readonly kind: string
  /** The kind of fault and its place. */
  readonly label: string
  /** The affected places. Each place can have one fault at a time. */
  readonly places: readonly string[]
  /** The nodes that may lose connections, and may not answer while the fault lasts. */
  readonly nodes: readonly NodeName[]
  /** Whether the fault explains a lost connection between these two nodes. */
  mayLose(a: NodeName, b: NodeName): boolean
  begin(): Promise<void>
  /** Resolves when everything works again and the processes run. */
  end(): Promise<void>
}

type Story = Pick<Fault, 'kind' | 'begin' | 'end'>

/** The fault affects all connections of one node, and no others. */
function at(node: ChaosNode, story: Story): Fault {
  const label = `${story.kind} at ${node.name}`
  return {
    ...story,
    label,
    places: [node.name],
    nodes: [node.name],
    mayLose: (a, b) => a === node.name || b === node.name,
  }
}

/** The fault affects no connection. */
function harmless(where: string, story: Story): Fault {
  return { ...story, label: `${story.kind} at ${where}`, places: [where], nodes: [], mayLose: () => false }
}

/** Whether this part is the node itself. The connections survive the loss of any other part. */
const isNodeItself = ({ kind }: ChaosNode, part: Part) => part === 'erl' || kind === 'member'

function toPart(node: ChaosNode, part: Part, story: Story): Fault {
  return isNodeItself(node, part) ? at(node, story) : harmless(node.name, story)
}

/** `kill -9`. At the end of the fault the part is started again, as a supervisor would do. */
export function killed(node: ChaosNode, part: Part): Fault {
  const kind = `kill -9 of ${programOf(node, part)}`
  return toPart(node, part, { kind, begin: () => node.kill(part), end: () => node.start(part) })
}

/** SIGSTOP: the sockets stay open, but the process does not answer. */
export function stopped(node: ChaosNode, part: Part): Fault {
  const signal = (name: NodeJS.Signals) => process.kill(node.pids.get(part) ?? 0, name)
  return toPart(node, part, {
    kind: `SIGSTOP of ${programOf(node, part)}`,
    begin: async () => void signal('SIGSTOP'),
    end: async () => void signal('SIGCONT'),
  })
}

/** The host's network cable is unplugged. */
export function unplugged(node: ChaosNode): Fault {
  return at(node, {
    kind: 'link down',
    begin: async () => node.host.plug(false),
    end: async () => node.host.plug(true),
  })
}

/** A network fault that counts the lost packets. */
export interface PacketLoss extends Fault {
  packets(): number
}

type Ways = Parameters<HostedMesh['network']['lose']>[0][]

function losing({ network }: HostedMesh, ways: Ways): Pick<PacketLoss, 'begin' | 'end' | 'packets'> {
  let undos: (() => number)[] = []
  let lost = 0
  return {
    begin: async () => void (undos = ways.map((way) => network.lose(way))),
    end: async () => void (lost = undos.reduce((sum, undo) => sum + undo(), 0)),
    packets: () => lost,
  }
}

/** Packets in one direction are lost. The other direction works. */
export function oneWay(mesh: HostedMesh, from: ChaosNode, to: ChaosNode): PacketLoss {
  const ends = [from.name, to.name]
  return {
    kind: 'one-way drop',
    label: `one-way drop from ${from.name} to ${to.name}`,
    places: ends,
    nodes: ends,
    mayLose: (a, b) => ends.includes(a) && ends.includes(b),
    ...losing(mesh, [{ from: from.host, to: to.host }]),
  }
}

/** Half of the packets from and to a host are lost. */
export function lossy(mesh: HostedMesh, { name, host }: ChaosNode): PacketLoss {
  return {
    kind: '50% loss',
    label: `50% loss at ${name}`,
    places: [name],
    nodes: [name],
    mayLose: (a, b) => a === name || b === name,
    ...losing(mesh, [
      { from: host, percent: 50 },
      { to: host, percent: 50 },
    ]),
  }
}

// Shorter than the grace, so that no node is removed because one of the responses omits it.
const FLAP_MS = 1_000

/** named gives a different answer each second: half of the nodes, SERVFAIL, no nodes, all nodes. */
export function dnsFlapping({ named, records }: HostedMesh): Fault {
  const name = `${BASENAME}.${ZONE}`
  const answers = [
    () => named.update(...records.slice(records.length / 2).map((record) => `update delete ${absolute(record)}`)),
    () => named.breakZone(ZONE),
    async () => {
      await named.mendZone(ZONE)
      await named.update(`update delete ${name}. A`)
    },
    restore,
  ]
  let flapping: Promise<void> | undefined
  let ended = Promise.withResolvers<void>()

  async function restore(): Promise<void> {
    await named.update(...records.map((record) => `update add ${absolute(record)}`))
  }

  async function flap(): Promise<void> {
    for (let turn = 0; ; turn++) {
      await answers[turn % answers.length]?.()
      const timer = Promise.withResolvers<'over'>()
      const timeout = setTimeout(timer.resolve, FLAP_MS, 'over')
      const woken = await Promise.race([timer.promise, ended.promise])
      clearTimeout(timeout)
      if (woken === undefined) return
    }
  }

  return harmless('named', {
    kind: 'DNS flapping',
    async begin() {
      ended = Promise.withResolvers()
      flapping = flap()
      // `end` reports the error.
      flapping.catch(() => undefined)
    },
    async end() {
      ended.resolve()
      await flapping
      await named.mendZone(ZONE)
      await restore()
    },
  })
}

function absolute(record: string): string {
  return record.replace(BASENAME, `${BASENAME}.${ZONE}.`)
}

/** named does not answer at all. */
export function dnsSilent({ named }: HostedMesh): Fault {
  return harmless('named', { kind: 'SIGSTOP of named', begin: () => named.pause(), end: async () => named.resume() })
}

/** `kill -9` of the function. */
export function functionKilled({ function: served }: HostedMesh): Fault {
  return harmless('its host', {
    kind: 'kill -9 of the function',
    begin: () => served.kill(),
    end: () => served.start(),
  })
}

/** The disk for the state files is full. */
export function diskFull({ disk }: HostedMesh): Fault {
  return harmless('the state files', { kind: 'disk full', begin: () => disk.fill(), end: () => disk.free() })
}
