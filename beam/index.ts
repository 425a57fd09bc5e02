// The package entry `rollcall/beam`: a node of an Erlang mesh in JavaScript, and its terms.
export {
  atom,
  binary,
  charlist,
  isAtom,
  isKind,
  isTuple,
  type Kind,
  type Term,
  textOf,
  tuple,
} from './etf/term.ts'
export {
  type CallOptions,
  type ExposedFunction,
  type Handler,
  type LinkOptions,
  type MemberNode,
  type MemberOptions,
  type Modules,
  type StartedMember,
  startMember,
  type Target,
  type TlsFiles,
} from './member.ts'
