// How Erlang terms are represented in JavaScript, with constructors and type guards.
import { isUtf8 } from 'node:buffer'

/** An Erlang term. A list is an array, a binary a `Uint8Array`, an integer a `number` or `bigint`; {@link Kind} has the others. */
export type Term = number | bigint | Uint8Array | Term[] | Map<Term, Term> | Kind
/** The terms without a JavaScript equivalent. `type` tells them apart. */
export type Kind = Atom | Tuple | Pid | Ref | Port | Fun | NativeRecord | Export | BitString | Float | ImproperList
/** An atom. Booleans and `undefined` are atoms too. */
export interface Atom {
  readonly type: 'atom'
  readonly name: string
}
/** A sequence of fixed size: `{a, b}`. */
export interface Tuple {
  readonly type: 'tuple'
  readonly elements: readonly Term[]
}
/** The identifier of a process. `creation` differs at each start of the node. */
export interface Pid {
  readonly type: 'pid'
  readonly node: string
  readonly id: number
  readonly serial: number
  readonly creation: number
}
/** A unique reference, for example of a call, a monitor or an alias. */
export interface Ref {
  readonly type: 'ref'
  readonly node: string
  readonly creation: number
  readonly words: readonly number[]
}
/** The identifier of a port, through which the BEAM uses a file, a socket or a program. */
export interface Port {
  readonly type: 'port'
  readonly node: string
  readonly id: bigint
  readonly creation: number
  /** Whether a small id is encoded with 64 bits too, as new releases of OTP do. */
  readonly wide?: boolean
}
/** An anonymous function. It is kept as its encoded bytes, and can only be sent back. */
export interface Fun {
  readonly type: 'fun'
  readonly bytes: Uint8Array
}
/** A native record of OTP 29. It is kept as its encoded bytes, and can only be sent back. */
export interface NativeRecord {
  readonly type: 'record'
  readonly bytes: Uint8Array
}
/** An external function: `fun lists:map/2`. */
export interface Export {
  readonly type: 'export'
  readonly module: string
  readonly function: string
  readonly arity: number
}
/** A bit string. Of its last byte, only the upper `bits` bits belong to it. */
export interface BitString {
  readonly type: 'bitstring'
  readonly bytes: Uint8Array
  readonly bits: number
}
/** A float. Without this type, 1.0 would be sent as the integer 1. */
export interface Float {
  readonly type: 'float'
  readonly value: number
}
/** A list whose tail is not a list: `[a | b]`. */
export interface ImproperList {
  readonly type: 'improper'
  readonly elements: readonly Term[]
  readonly tail: Term
}

/**
 * Creates an atom. `true`, `false`, `undefined` and `nil` are atoms too.
 *
 * @example
 * atom('ok') // ok in Erlang, :ok in Elixir
 */
export function atom(name: string): Atom {
  return { type: 'atom', name }
}

/**
 * Creates a tuple of these elements.
 *
 * @example
 * tuple(atom('ok'), binary('hello'), [1, 2]) // {ok, <<"hello">>, [1, 2]}
 */
export function tuple(...elements: Term[]): Tuple {
  return { type: 'tuple', elements }
}

/** Creates a binary with the text in UTF-8, which is a string in Elixir. */
export function binary(text: string): Uint8Array {
  return textEncoder.encode(text)
}

/** Creates a list of the text's code points, which is a string in Erlang. */
export function charlist(text: string): number[] {
  return Array.from(text, (character) => character.codePointAt(0) ?? 0)
}

/** Whether the term is the atom `name`. Without `name`, whether it is any atom. */
export function isAtom(term: Term | undefined, name?: string): term is Atom {
  return isKind(term, 'atom') && (name === undefined || term.name === name)
}

/** Whether the term is a tuple of `size` elements. Without `size`, whether it is any tuple. */
export function isTuple(term: Term | undefined, size?: number): term is Tuple {
  return isKind(term, 'tuple') && (size === undefined || term.elements.length === size)
}

/** Whether the term has this `type`: `pid`, `ref`, `float` … */
export function isKind<Type extends Kind['type']>(
  term: Term | undefined,
  type: Type,
): term is Extract<Kind, { type: Type }> {
  return typeof term === 'object' && 'type' in term && term.type === type
}

/**
 * Converts a UTF-8 binary or a list of code points to a string. Returns undefined for any other term.
 *
 * @example
 * textOf(await node.rpc('shop@127.0.0.1', 'erlang', 'system_info', [atom('otp_release')])) // '27'
 */
export function textOf(term: Term | undefined): string | undefined {
  if (term instanceof Uint8Array) return isUtf8(term) ? textDecoder.decode(term) : undefined
  if (!Array.isArray(term) || !term.every(isCodePoint)) return undefined
  return term.map((codePoint) => String.fromCodePoint(codePoint)).join('')
}

function isCodePoint(term: Term): term is number {
  return typeof term === 'number' && term >= 0 && term <= 0x10ffff && Number.isInteger(term)
}

const textEncoder = new TextEncoder()
// Without ignoreBOM, the decoder would remove a leading U+FEFF.
const textDecoder = new TextDecoder('utf-8', { ignoreBOM: true })
