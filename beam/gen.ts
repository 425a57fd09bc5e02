// Both sides of the `gen_server` protocol (call, cast and reply), plus plain sends and monitors.
import { hasAltactSignals } from './handshake-message.ts'
import { RollcallError } from '../core/common/error.ts'
import type { NodeName } from '../core/model/node-name.ts'
import { sendRequest, type CallOptions } from './request.ts'
import { atom, isAtom, isKind, isTuple, type Pid, type Ref, type Term, tuple } from './etf/term.ts'
import { raised } from './rpc-server.ts'
import type { Channel, Mailbox, Signal } from './channel.ts'
import { showTerm } from './rpc.ts'

/** Handles the messages to a registered name, as the callbacks of a `gen_server` do. An error that it throws does not end this process. */
export interface Handler {
  /** Handles a `gen_server:call`. The returned or resolved term is the reply. If it throws, the call fails at the caller. */
  call?(request: Term, caller: Pid): Term | Promise<Term>
  /** Handles a `gen_server:cast`. */
  cast?(request: Term): unknown
  /**
   * Handles any other message, from a process at the node `peer`. An exit signal arrives as `{'EXIT', Pid, Reason}`, as in a process that
   * traps exits.
   */
  info?(message: Term, peer: NodeName): unknown
}

// The messages of `gen_server` are not documented. OTP keeps them stable, because clusters mix its versions.

const SEND = 2
const REG_SEND = 6
const MONITOR_P = 19
const DEMONITOR_P = 20
const ALIAS_SEND = 33
const ALTACT_SIG_SEND = 37
// The flag of ALTACT_SIG_SEND for a receiver that is an alias.
const TO_ALIAS = 4

/** The process that waits for the reply to a `gen_server:call`, and the tag of the reply. */
export interface Caller {
  readonly pid: Pid
  readonly tag: Term
}

/** Reads the request and its caller from a `$gen_call` message. Returns undefined for any other message. */
export function readServerCall(message: Term): { from: Caller; request: Term } | undefined {
  if (!isTuple(message, 3) || !isAtom(message.elements[0], '$gen_call')) return undefined
  const [, from, request] = message.elements
  const [pid, tag] = isTuple(from, 2) ? from.elements : []
  return isKind(pid, 'pid') && tag !== undefined && request !== undefined ? { from: { pid, tag }, request } : undefined
}

/**
 * Replies to a call as `gen_server:reply/2` does. If the tag contains an alias, the reply goes to the alias, so that the caller's
 * node drops a late reply.
 */
export function reply({ pid, tag }: Caller, value: Term, { server, channel }: { server: Pid; channel: Channel }): void {
  const alias = aliasOf(tag)
  if (alias === undefined) channel.send([SEND, atom(''), pid], tuple(tag, value))
  else if (hasAltactSignals(channel.peerFlags))
    channel.send([ALTACT_SIG_SEND, TO_ALIAS, server, alias], tuple(tag, value))
  else channel.send([ALIAS_SEND, server, alias], tuple(tag, value))
}

/**
 * Returns the `receive` function of a mailbox that `handler` serves. `onError` gets the errors of `cast` and `info`, and `killed` if
 * another process kills the mailbox.
 */
export function serve(handler: Handler, mailbox: () => Mailbox, onError: (error: unknown) => void) {
  async function handleCall(from: Caller, request: Term, channel: Channel): Promise<void> {
    try {
      if (handler.call === undefined) throw new TypeError('this process has no call handler')
      reply(from, await handler.call(request, from.pid), { server: mailbox().pid, channel })
    } catch (error) {
      const monitor = aliasOf(from.tag) ?? from.tag
      if (isKind(monitor, 'ref')) mailbox().fail(monitor, raised(error))
    }
  }

  async function handleMessage(message: Term, { peer }: Channel): Promise<void> {
    try {
      const cast = isTuple(message, 2) && isAtom(message.elements[0], '$gen_cast') ? message.elements[1] : undefined
      if (cast === undefined) await handler.info?.(message, peer)
      else await handler.cast?.(cast)
    } catch (error) {
      onError(error)
    }
  }

  return (signal: Signal, channel: Channel): void => {
    if (signal.type === 'closed') return onError(signal.error)
    if (signal.type === 'exit') return void handleMessage(tuple(atom('EXIT'), signal.from, signal.term), channel)
    const called = signal.type === 'message' ? readServerCall(signal.term) : undefined
    void (called === undefined ? handleMessage(signal.term, channel) : handleCall(called.from, called.request, channel))
  }
}

/** A process on any node: its pid, or its node and registered name. */
export type Target = Pid | { readonly node: NodeName; readonly name: string }

/** Sends a message to a process, as `erlang:send/2` does. `from` is the pid of the sender. */
export function sendTo(channel: Channel, target: Target, message: Term, from: Pid): void {
  if ('type' in target) channel.send([SEND, atom(''), target], message)
  else channel.send([REG_SEND, from, atom(''), atom(target.name)], message)
}

/**
 * Calls a `gen_server` as `gen_server:call` does, and resolves with the reply. Rejects with `call_failed` if the process does not
 * exist or ends before it replies, and with the errors of {@link sendRequest}.
 */
export function callServer(
  channel: Channel,
  target: Target,
  request: Term,
  { timeoutMs = 5_000, signal }: CallOptions = {}, // the default of gen_server
): Promise<Term> {
  const what = `${'type' in target ? 'a process' : target.name} at ${channel.peer}`
  const server = 'type' in target ? target : atom(target.name)
  const ref = channel.self.createRef()
  return sendRequest(channel, {
    what,
    timeoutMs,
    signal,
    begin(mailbox) {
      channel.send([MONITOR_P, mailbox.pid, server, ref])
      sendTo(channel, target, tuple(atom('$gen_call'), tuple(mailbox.pid, ref), request), mailbox.pid)
    },
    receive(event) {
      if (event.type === 'closed') return undefined
      if (event.type === 'down') {
        const end = showTerm(event.term)
        return new RollcallError('call_failed', `The call to ${what} failed with exit reason ${end}.`)
      }
      // Only the called process knows this mailbox, so any pair is a tag and a reply.
      return event.type === 'message' && isTuple(event.term, 2) ? event.term.elements[1] : undefined
    },
    end: (mailbox) => channel.send([DEMONITOR_P, mailbox.pid, server, ref]),
  })
}

/**
 * Monitors a process. Calls `listener` once, with the exit reason: `noproc` if the process does not exist, `noconnection` if the
 * connection ends first. Returns a function that stops monitoring.
 */
export function monitor(channel: Channel, target: Target, listener: (reason: Term) => void): () => void {
  const server = 'type' in target ? target : atom(target.name)
  const ref = channel.self.createRef()
  const mailbox = channel.open((signal) => {
    if (signal.type === 'closed') return listener(atom('noconnection'))
    if (signal.type !== 'down') return
    mailbox.close()
    listener(signal.term)
  })
  channel.send([MONITOR_P, mailbox.pid, server, ref])
  return () => {
    mailbox.close()
    channel.send([DEMONITOR_P, mailbox.pid, server, ref])
  }
}

/** The reference in `[alias | Ref]`. That pair may itself be the head of another list. */
function aliasOf(tag: Term): Ref | undefined {
  if (!isKind(tag, 'improper') && !Array.isArray(tag)) return undefined
  const [head] = Array.isArray(tag) ? tag : tag.elements
  if (isAtom(head, 'alias') && !Array.isArray(tag)) return isKind(tag.tail, 'ref') ? tag.tail : undefined
  return head === undefined ? undefined : aliasOf(head)
}
