// Runs code on another node: a function, as `erpc:call` does, or Erlang source code through `erl_eval`. Neither loads a module there, which is why a
// managed node needs no library.
import { setTimeout as pause } from 'node:timers/promises'
import { RollcallError } from '../core/common/error.ts'
import { shorten } from '../core/common/excerpt.ts'
import type { NodeName } from '../core/model/node-name.ts'
import { sendRequest, type CallOptions } from './request.ts'
import { atom, charlist, isAtom, isKind, isTuple, type Pid, type Term, textOf, tuple } from './etf/term.ts'
import type { Channel, Signal } from './channel.ts'

const SPAWN_REQUEST = 29
// The called function may be `net_kernel:connect_node/1`, which alone takes up to 7 s for each of its steps.
const CALL_TIMEOUT_MS = 15_000
// People read these messages. The exit reason of a crashed process can have megabytes.
const MAX_SHOWN_CHARACTERS = 300
const MAX_SHOWN_TERMS = 20
// Source code that a peer has parsed and compressed. All releases of OTP have the same abstract format, so it need not be parsed again at each node.
const parsed = new Map<string, Promise<Term>>()
// Parsing takes some ms.
const PARSE_MS = 500

// Expressions in that format.
const literal = (name: string) => tuple(atom('atom'), 0, atom(name))
const variable = (name: string) => tuple(atom('var'), 0, atom(name))
const apply = (module: string, name: string, ...args: Term[]) =>
  tuple(atom('call'), 0, tuple(atom('remote'), 0, literal(module), literal(name)), args)
const second = (of: Term) => apply('erlang', 'element', tuple(atom('integer'), 0, 2), of)
const requireOk = (result: Term) =>
  tuple(atom('match'), 0, tuple(atom('tuple'), 0, [literal('ok'), variable('_')]), result)
/** `term_to_binary({ok, _} = erl_parse:parse_exprs(element(2, erl_scan:string(Source))), Options)` */
const PARSE = apply(
  'erlang',
  'term_to_binary',
  requireOk(apply('erl_parse', 'parse_exprs', second(apply('erl_scan', 'string', variable('Source'))))),
  variable('Options'),
)
/** Evaluates the result of `PARSE`. Unlike exprs/2, exprs/3 does not lint the code at each call. */
const RUN = second(
  apply(
    'erl_eval',
    'exprs',
    second(apply('erlang', 'binary_to_term', variable('Code'))),
    variable('Bindings'),
    literal('none'),
  ),
)

/**
 * Calls `module:name(...args)` on the peer, as `erpc:call` does (OTP 23 and later), and resolves with the result. Rejects with
 * `rpc_failed` if the function raised an exception, `rpc_timeout`, the signal's reason, or the error that ended the connection.
 */
export function call(
  channel: Channel,
  module: string,
  name: string,
  args: readonly Term[],
  options: CallOptions = {},
): Promise<Term> {
  const what = `${module}:${name}/${args.length} at ${channel.peer}`
  const request = {
    what,
    module: 'erpc',
    name: 'execute_call',
    args: () => [channel.self.createRef(), atom(module), atom(name), [...args]],
    option: 'monitor' as const,
  }
  return spawn(channel, request, options, (signal) => {
    if (signal.type === 'spawned' && isAtom(signal.term)) return failed(what, signal.term)
    if (signal.type !== 'down') return undefined
    const [, outcome, value] = isTuple(signal.term) ? signal.term.elements : []
    return isAtom(outcome, 'return') && value !== undefined ? value : failed(what, signal.term)
  })
}

/**
 * Evaluates Erlang expressions on the peer, with these variables bound, and resolves with the last value. The source has no final period. Loads no
 * module there. With `on`, the peer has that node evaluate them. Rejects as {@link call} does.
 */
export async function evaluate(
  channel: Channel,
  source: string,
  variables: Readonly<Record<string, Term>>,
  { on, ...options }: CallOptions & { readonly on?: NodeName } = {},
): Promise<Term> {
  const code = await codeOf(channel, `${source}.`, options)
  const args = argumentsOf(RUN, { Code: code, Bindings: bindingsOf(variables) })
  if (on === undefined) return await call(channel, 'erl_eval', 'expr', args, options)
  return await call(channel, 'erpc', 'call', [atom(on), atom('erl_eval'), atom('expr'), args], options)
}

/**
 * Runs Erlang source code on the peer, in a process that is linked to this node and so ends with the connection. Loads no module
 * there. In the source, `Agent` is the pid of a mailbox here; `receive` gets its signals. Resolves when the process is spawned.
 */
export async function evaluateLinked(
  channel: Channel,
  source: string,
  receive: (signal: Signal) => void,
  options: CallOptions = {},
): Promise<void> {
  const code = await codeOf(channel, source, options)
  const what = `erl_eval:expr/5 at ${channel.peer}`
  const request = {
    what,
    module: 'erl_eval',
    name: 'expr',
    args: (pid: Pid) => argumentsOf(RUN, { Code: code, Bindings: bindingsOf({ Agent: pid }) }),
    option: 'link' as const,
  }
  await spawn(channel, request, options, (signal) => {
    if (signal.type === 'spawned') return isAtom(signal.term) ? failed(what, signal.term) : signal.term
    receive(signal)
    return undefined
  })
}

/** Has the peer parse Erlang source code, unless another peer has done so. */
async function codeOf(channel: Channel, source: string, options: CallOptions): Promise<Term> {
  // A peer that hangs must not hold up the others.
  const known = await Promise.race([
    parsed.get(source)?.catch(() => undefined),
    pause(PARSE_MS, undefined, { ref: false }),
  ])
  if (known !== undefined) return known
  const variables = { Source: charlist(source), Options: [atom('compressed')] }
  const parsing = call(channel, 'erl_eval', 'expr', argumentsOf(PARSE, variables), options)
  parsing.catch(() => undefined)
  parsed.set(source, parsing)
  return await parsing
}

/** The arguments with which `erl_eval:expr/5` returns only the value of an expression. */
function argumentsOf(expression: Term, variables: Readonly<Record<string, Term>>): Term[] {
  return [expression, bindingsOf(variables), atom('none'), atom('none'), atom('value')]
}

function bindingsOf(variables: Readonly<Record<string, Term>>): Term[] {
  const sorted = Object.entries(variables).toSorted(([one], [other]) => (one < other ? -1 : 1))
  return sorted.map(([name, value]) => tuple(atom(name), value))
}

interface SpawnRequest {
  readonly what: string
  readonly module: string
  readonly name: string
  readonly args: (pid: Pid) => Term[]
  readonly option: 'monitor' | 'link'
}

/** Settles with the first reply or error that `receive` returns. Afterwards `receive` gets further signals only if the process is linked. */
function spawn(
  channel: Channel,
  { what, module, name, args, option }: SpawnRequest,
  { timeoutMs = CALL_TIMEOUT_MS, signal }: CallOptions,
  receive: (signal: Signal) => Term | RollcallError | undefined,
): Promise<Term> {
  return sendRequest(channel, {
    what,
    timeoutMs,
    signal,
    receive,
    keepsMailbox: option === 'link',
    begin({ pid }) {
      // No process has pid 0. A remote process that prints gets `noproc` at once. With a live mailbox as its group leader it would
      // wait for a reply forever.
      const groupLeader = { ...pid, id: 0, serial: 0 }
      const payload = args(pid)
      const target = tuple(atom(module), atom(name), payload.length)
      channel.send([SPAWN_REQUEST, channel.self.createRef(), pid, groupLeader, target, [atom(option)]], payload)
    },
  })
}

function failed(what: string, reason: Term): RollcallError {
  return new RollcallError('rpc_failed', `The call to ${what} failed with ${showTerm(reason)}.`)
}

/** A term as readable text, at most 300 characters. */
export function showTerm(term: Term): string {
  return shorten(show(term), MAX_SHOWN_CHARACTERS)
}

function show(term: Term): string {
  if (term instanceof Uint8Array || (Array.isArray(term) && term.length > 0)) {
    const text = textOf(term)
    if (text !== undefined && /^[\t\n\x20-\x7e]+$/.test(text)) return JSON.stringify(text)
  }
  if (term instanceof Uint8Array) return `<<${term.length} bytes>>`
  if (Array.isArray(term)) return `[${showAll(term)}]`
  if (isTuple(term)) return `{${showAll(term.elements)}}`
  if (isAtom(term)) return term.name
  if (isKind(term, 'float')) return String(term.value)
  if (term instanceof Map) return `#{${term.size} keys}`
  return typeof term === 'object' ? `#${term.type}` : String(term)
}

function showAll(terms: readonly Term[]): string {
  const shown = terms.slice(0, MAX_SHOWN_TERMS).map(show)
  return (terms.length > MAX_SHOWN_TERMS ? [...shown, '…'] : shown).join(',')
}
