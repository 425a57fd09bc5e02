// The package entry `rollcall/agent`: runs an agent inside another program.
export { type Agent, createAgent } from './agent.ts'
export { type Clock, systemClock } from '../runtime/clock.ts'
export { readConfig } from './config/read.ts'
export type { AgentPlan, DialFailure } from './state/agent-plan.ts'
export type { AgentFailure, Discovery } from './run/discover.ts'
export type { Distribution } from './distributions/distribution.ts'
export { distributionOf } from './distributions/member.ts'
export type { RecentEvent, Listener } from './run/events.ts'
export type { AgentEvent, AgentEventType } from './state/event-types.ts'
export type { CustomSource, PluginContext, PluginResult, SourcePlugin } from './plugins/plugin.ts'
export type { AgentSeams } from './seams.ts'

// Deprecated re-exports. They add nothing to a bundle, because an agent needs the protocol anyway.
export {
  /** @deprecated Import it from `rollcall/beam`. */ atom,
  /** @deprecated Import it from `rollcall/beam`. */ binary,
  /** @deprecated Import it from `rollcall/beam`. */ charlist,
  /** @deprecated Import it from `rollcall/beam`. */ isAtom,
  /** @deprecated Import it from `rollcall/beam`. */ isKind,
  /** @deprecated Import it from `rollcall/beam`. */ isTuple,
  /** @deprecated Import it from `rollcall/beam`. */ startMember,
  /** @deprecated Import it from `rollcall/beam`. */ textOf,
  /** @deprecated Import it from `rollcall/beam`. */ tuple,
} from '../beam/index.ts'
export type {
  /** @deprecated Import it from `rollcall/beam`. */ CallOptions,
  /** @deprecated Import it from `rollcall/beam`. */ ExposedFunction,
  /** @deprecated Import it from `rollcall/beam`. */ Handler,
  /** @deprecated Import it from `rollcall/beam`. */ Kind,
  /** @deprecated Import it from `rollcall/beam`. */ LinkOptions,
  /** @deprecated Import it from `rollcall/beam`. */ MemberNode,
  /** @deprecated Import it from `rollcall/beam`. */ MemberOptions,
  /** @deprecated Import it from `rollcall/beam`. */ Modules,
  /** @deprecated Import it from `rollcall/beam`. */ Target,
  /** @deprecated Import it from `rollcall/beam`. */ Term,
  /** @deprecated Import it from `rollcall/beam`. */ TlsFiles,
} from '../beam/index.ts'
export type { /** @deprecated Use `CustomSource`. */ CustomSource as OwnSource } from './plugins/plugin.ts'
