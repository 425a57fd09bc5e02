// The package entry `rollcall/beam`: an Erlang node in JavaScript, and its terms.
//
// This directory implements the Erlang distribution protocol and knows nothing about discovery. The controller and the sidecar use its lower layers
// (dial.ts, rpc.ts) to reach the nodes that they manage. README.md has a map of the files.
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
