// The process layer of a node: pids, registered names, monitors, links and spawn requests. It dispatches the control messages of all connections to
// mailboxes, and implements just enough of the BEAM that peers get the replies they would get from a real node.
import { randomBytes } from 'node:crypto'
import { RollcallError } from '../core/common/error.ts'
import type { NodeName } from '../core/model/node-name.ts'
import { atom, isAtom, isKind, isTuple, type Pid, type Ref, type Term } from './etf/term.ts'
import { createRpcServer, readCall } from './rpc-server.ts'
import { readServerCall, reply } from './gen.ts'
import type { Channel, LocalNode, Mailbox, Signal } from './channel.ts'

interface Process {
  readonly pid: Pid
  readonly receive: (signal: Signal, channel: Channel) => void
  /** The monitors and links of this process, by reference or pid. */
  readonly watchers: Map<string, Watcher>
  names: string[]
}

interface ExitSignal {
  readonly from: Term | undefined
  readonly reason: Term
  /** Whether the process `from` has called `exit/2`. Otherwise a link sent the signal. */
  readonly isSent: boolean
}

interface Watcher {
  readonly channel: Channel
  /** Sends the exit reason to the other side. */
  readonly notify: (reason: Term) => void
}

// Control messages: https://www.erlang.org/doc/apps/erts/erl_dist_protocol.html#protocol-between-connected-nodes
const LINK = 1
const SEND = 2
const UNLINK = 4
const REG_SEND = 6
const REG_SEND_TT = 16
const MONITOR_P = 19
const DEMONITOR_P = 20
const PAYLOAD_EXIT = 24
const PAYLOAD_MONITOR_P_EXIT = 28
const SPAWN_REQUEST = 29
const SPAWN_REQUEST_TT = 30
const SPAWN_REPLY = 31
const UNLINK_ID = 35
const UNLINK_ID_ACK = 36
const ALTACT_SIG_SEND = 37
// The flag of ALTACT_SIG_SEND for an exit signal. Without it, the payload is a message.
const IS_EXIT = 16

// Control messages for the pid in their third element. The value has the type of the signal, and where its term is: the index of an
// element, or the payload.
const DELIVERIES = new Map<Term | undefined, readonly [Exclude<Signal['type'], 'closed'>, number | 'payload']>([
  [SEND, ['message', 'payload']],
  [12, ['message', 'payload']], // SEND_TT
  [22, ['message', 'payload']], // SEND_SENDER
  [23, ['message', 'payload']], // SEND_SENDER_TT
  [3, ['exit', 3]], // EXIT
  [8, ['exit', 3]], // EXIT2
  [13, ['exit', 4]], // EXIT_TT
  [18, ['exit', 4]], // EXIT2_TT
  [PAYLOAD_EXIT, ['exit', 'payload']],
  [25, ['exit', 'payload']], // PAYLOAD_EXIT_TT
  [26, ['exit', 'payload']], // PAYLOAD_EXIT2
  [27, ['exit', 'payload']], // PAYLOAD_EXIT2_TT
  [21, ['down', 4]], // MONITOR_P_EXIT
  [PAYLOAD_MONITOR_P_EXIT, ['down', 'payload']],
  [SPAWN_REPLY, ['spawned', 4]],
  [32, ['spawned', 4]], // SPAWN_REPLY_TT
])

// The exit signals that a process sends by exit/2: EXIT2 and its variants. A link sends the others.
const SENT_EXITS = new Set<Term | undefined>([8, 18, 26, 27])

// A monitor, a link or a running call takes about 500 bytes, so one peer can use at most 50 MB.
const MAX_REMEMBERED = 100_000

/**
 * Creates a node that is not registered in epmd and has no connections. Its creation is a random number above 3, because old nodes
 * use 1 to 3 and 0 means none.
 */
export function createNode(name: NodeName, { hidden = true }: { hidden?: boolean } = {}): LocalNode {
  const creation = 4 + (randomBytes(4).readUInt32BE() % (0xffffffff - 4))
  const processes = new Map<number, Process>()
  const names = new Map<string, Process>()
  const rpcServer = createRpcServer()
  // The monitors, links and running calls of each connection, with the function that removes them when the connection ends.
  const tracked = new Map<Channel, Map<string, () => void>>()
  let pids = 0
  let refs = 0

  function createPid(): Pid {
    pids++
    return { type: 'pid', node: name, id: pids % 2 ** 32, serial: Math.floor(pids / 2 ** 32), creation }
  }

  function createRef(): Ref {
    refs++
    return { type: 'ref', node: name, creation, words: [refs % 2 ** 18, Math.floor(refs / 2 ** 18), 0] }
  }

  function track(channel: Channel, key: string, forget: () => void): void {
    const known = tracked.get(channel) ?? new Map<string, () => void>()
    if (!tracked.has(channel)) {
      tracked.set(channel, known)
      channel.onEnd(() => {
        tracked.delete(channel)
        for (const undo of known.values()) undo()
      })
    }
    if (known.size >= MAX_REMEMBERED) {
      const message = `${channel.peer} has more than ${MAX_REMEMBERED} monitors, links and running calls on this node.`
      throw new RollcallError('flooded', message)
    }
    known.set(key, forget)
  }

  function start(receive: Process['receive']): Process {
    const process = { pid: createPid(), receive, watchers: new Map<string, Watcher>(), names: [] }
    processes.set(numberOf(process.pid), process)
    return process
  }

  function end(process: Process, reason: Term): void {
    if (!processes.delete(numberOf(process.pid))) return
    for (const taken of process.names) names.delete(taken)
    const watchers = [...process.watchers]
    process.watchers.clear()
    for (const [key, { channel, notify }] of watchers) {
      tracked.get(channel)?.delete(trackingKey(process, key))
      notify(reason)
    }
  }

  function find(target: Term | undefined): Process | undefined {
    if (isAtom(target)) return names.get(target.name)
    if (!isKind(target, 'pid') || target.node !== name || target.creation !== creation) return undefined
    return processes.get(numberOf(target))
  }

  function watch(process: Process, key: string, watcher: Watcher, onChannelEnd: () => void = () => undefined): void {
    track(watcher.channel, trackingKey(process, key), () => {
      process.watchers.delete(key)
      onChannelEnd()
    })
    process.watchers.set(key, watcher)
  }

  function unwatch(process: Process | undefined, key: string, channel: Channel): void {
    if (process === undefined) return
    process.watchers.delete(key)
    tracked.get(channel)?.delete(trackingKey(process, key))
  }

  function onMonitor(watcher: Term, target: Term, ref: Term | undefined, channel: Channel): void {
    if (!isKind(ref, 'ref')) return
    // If the monitor was set on a name, the reply must contain the name, not the pid.
    const notify = (reason: Term) => channel.send([PAYLOAD_MONITOR_P_EXIT, target, watcher, ref], reason)
    const process = find(target)
    if (process === undefined) notify(atom('noproc'))
    else watch(process, keyOf(ref), { channel, notify })
  }

  function onLink(linked: Term, target: Term, channel: Channel): void {
    if (!isKind(linked, 'pid')) return
    const notify = (pid: Term, reason: Term) => channel.send([PAYLOAD_EXIT, pid, linked], reason)
    const process = find(target)
    if (process === undefined) return notify(target, atom('noproc'))
    const noConnection = () => process.receive({ type: 'exit', from: linked, term: atom('noconnection') }, channel)
    watch(process, keyOf(linked), { channel, notify: (reason) => notify(process.pid, reason) }, noConnection)
  }

  function onExit(process: Process, { from, reason, isSent }: ExitSignal, channel: Channel): void {
    if (!isKind(from, 'pid')) return
    // The exit signal of a link also removes the link.
    if (!isSent) unwatch(process, keyOf(from), channel)
    if (!isSent || !isAtom(reason, 'kill')) return process.receive({ type: 'exit', from, term: reason }, channel)
    end(process, atom('killed'))
    const message = `The process was killed by a process on ${from.node}.`
    process.receive({ type: 'closed', error: new RollcallError('killed', message) }, channel)
  }

  /** A priority signal, or one to an alias. A mailbox handles each signal at once, so priority changes nothing, and this node has no aliases. */
  function onAltactSignal([, flags, from, to]: readonly Term[], payload: Term, channel: Channel): void {
    const process = find(to)
    if (process === undefined || typeof flags !== 'number') return
    if (flags & IS_EXIT) onExit(process, { from, reason: payload, isSent: true }, channel)
    else process.receive({ type: 'message', term: payload }, channel)
  }

  function onSpawn(control: readonly Term[], args: Term, channel: Channel): void {
    const [, request, from, , target] = control
    const options = Array.isArray(control[5]) ? control[5] : []
    if (!isKind(request, 'ref') || !isKind(from, 'pid')) return
    const has = (option: string) =>
      options.some((given) => isAtom(given, option) || (isTuple(given, 2) && isAtom(given.elements[0], option)))
    const isQuiet = options.some((given) => isTuple(given, 2) && isAtom(given.elements[1], 'no'))
    const work = readCall(target, args)
    if (work === undefined) {
      if (!isQuiet) channel.send([SPAWN_REPLY, request, from, 0, atom('notsup')])
      return
    }
    const process = start((signal) => {
      // It does not trap exits. Its function cannot be stopped, but the function's result is ignored.
      if (signal.type === 'exit' && !isAtom(signal.term, 'normal')) end(process, signal.term)
    })
    const sendDown = (reason: Term) => channel.send([PAYLOAD_MONITOR_P_EXIT, process.pid, from, request], reason)
    const sendExit = (reason: Term) => channel.send([PAYLOAD_EXIT, process.pid, from], reason)
    if (has('monitor')) watch(process, keyOf(request), { channel, notify: sendDown })
    const noConnection = () => end(process, atom('noconnection'))
    if (has('link')) watch(process, keyOf(from), { channel, notify: sendExit }, noConnection)
    // Calls without a monitor or a link count towards the limit too.
    const running = trackingKey(process, 'running')
    track(channel, running, () => undefined)
    if (!isQuiet)
      channel.send([SPAWN_REPLY, request, from, (has('link') ? 1 : 0) + (has('monitor') ? 2 : 0), process.pid])
    const finish = async () => {
      const reason = await rpcServer.run(work)
      tracked.get(channel)?.delete(running)
      end(process, reason)
    }
    void finish()
  }

  const self: LocalNode = {
    name,
    creation,
    hidden,
    createRef,

    open(receive, channel) {
      const process = start(receive)
      const undo = channel?.onEnd((error) => {
        if (!processes.has(numberOf(process.pid))) return // killed before
        end(process, atom('noconnection'))
        receive({ type: 'closed', error }, channel)
      })
      return {
        pid: process.pid,
        fail(monitor, reason) {
          const watcher = process.watchers.get(keyOf(monitor))
          if (watcher === undefined) return
          unwatch(process, keyOf(monitor), watcher.channel)
          watcher.notify(reason)
        },
        close(reason = atom('normal')) {
          undo?.()
          end(process, reason)
        },
      }
    },

    register(given, { pid }) {
      const process = find(pid)
      if (process === undefined || names.has(given)) {
        const reason = process === undefined ? 'its mailbox is closed' : 'the name is taken'
        throw new RollcallError('name_taken', `Cannot register ${given}: ${reason}.`)
      }
      names.set(given, process)
      process.names.push(given)
      return () => {
        process.names = process.names.filter((taken) => taken !== given)
        if (names.get(given) === process) names.delete(given)
      }
    },

    whereis: (given) => names.get(given)?.pid,
    expose: rpcServer.expose,

    receive(control, payload, channel) {
      const [op, first, second, third] = control
      const [type, position] = DELIVERIES.get(op) ?? []
      if (type !== undefined && position !== undefined) {
        const term = position === 'payload' ? payload : control[position]
        const process = find(second)
        if (term === undefined || process === undefined) return
        if (type !== 'exit') return process.receive({ type, term }, channel)
        return onExit(process, { from: first, reason: term, isSent: SENT_EXITS.has(op) }, channel)
      }
      if (first === undefined || second === undefined) return
      switch (op) {
        case REG_SEND:
        case REG_SEND_TT:
          return find(third)?.receive({ type: 'message', term: payload }, channel)
        case MONITOR_P:
          return onMonitor(first, second, third, channel)
        case DEMONITOR_P:
          return unwatch(find(second), keyOf(third), channel)
        case LINK:
          return onLink(first, second, channel)
        case UNLINK:
          return unwatch(find(second), keyOf(first), channel)
        case UNLINK_ID:
          if (third === undefined) return
          unwatch(find(third), keyOf(second), channel)
          return channel.send([UNLINK_ID_ACK, first, third, second])
        case SPAWN_REQUEST:
        case SPAWN_REQUEST_TT:
          return onSpawn(control, payload, channel)
        case ALTACT_SIG_SEND:
          return onAltactSignal(control, payload, channel)
        default:
        // Acknowledgements, unknown aliases and group leaders need no action.
      }
    },
  }

  function startNetKernel(): void {
    const mailbox: Mailbox = self.open((signal, channel) => {
      if (signal.type === 'message') handlePing(signal.term, { server: mailbox.pid, channel })
      // Another process has killed it. Without it, no peer could ping this node.
      if (signal.type === 'closed') startNetKernel()
    })
    self.register('net_kernel', mailbox)
  }

  startNetKernel()
  return self
}

/** Replies to `net_adm:ping/1`. Without a reply, the peer would disconnect. */
function handlePing(message: Term, via: { server: Pid; channel: Channel }): void {
  const { from, request } = readServerCall(message) ?? {}
  if (from === undefined || !isTuple(request, 2) || !isAtom(request.elements[0], 'is_auth')) return
  reply(from, atom('yes'), via)
}

function numberOf({ id, serial }: Pid): number {
  return serial * 2 ** 32 + id
}

/** Contains the process too, because one remote process may monitor several processes here. */
function trackingKey({ pid }: Process, key: string): string {
  return `${numberOf(pid)} ${key}`
}

function keyOf(term: Term | undefined): string {
  if (isKind(term, 'ref')) return `${term.node} ${term.creation} ${term.words.join('.')}`
  return isKind(term, 'pid') ? `${term.node} ${term.creation} ${term.serial}.${term.id}` : ''
}
