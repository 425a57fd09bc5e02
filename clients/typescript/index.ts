// The package entry `rollcall/client`: calls a deployed function, on any runtime with `fetch`.
export { AnyCodeError as RollcallError, type ErrorCode } from '../../core/common/error.ts'
export type { Member } from '../../core/model/member.ts'
export type { Clock } from '../../runtime/clock.ts'
export type {
  Asked,
  ClientOptions,
  Listing,
  MembersOptions,
  Registered,
  RegisterOptions,
  Registration,
  RequestOptions,
} from './api.ts'
export * from './client.ts'
export { type Cluster, join } from './join.ts'
export type { JoinOptions } from './join-options.ts'
export type { Peer, PeerChange } from './peer-list.ts'
export type { PeerList } from './peer-reader.ts'
