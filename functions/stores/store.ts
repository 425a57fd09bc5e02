// The interface between the registry and its storage. A store only reads and writes leases atomically. What to write is decided by the `decide`
// callback, so every store follows the same rules (core/registry/lease.ts). test/contract/store-contract.ts checks each
// implementation.
import type { Lease, LeaseChange, RegistryClock } from '../../core/registry/lease.ts'
import type { RegistryOptions } from '../../core/sources/registry.ts'
import type { SourceContext } from '../../sources/source.ts'

/** The stored leases of one topology, with its clock. Some of the leases may have ended. */
export interface StoredLeases {
  readonly clock: RegistryClock
  readonly leases: readonly Lease[]
}

/** Decides the change of a node's lease. A store may call it several times for one change, and uses the last result. */
export type Decide = (current: Lease | undefined, clock: RegistryClock) => LeaseChange

/** The store for the leases of one topology. `change` rejects with `store_unavailable` if the store cannot be reached. */
export interface LeaseStore {
  /** Reads all leases and the clock. It includes those that this call deletes, so that their expiry is logged. */
  read(signal: AbortSignal): Promise<StoredLeases>
  /** Changes one lease atomically, as `decide` says. An error that `decide` throws goes to the caller. */
  change(node: string, decide: Decide): Promise<LeaseChange>
}

/** The options of `OpenStore`. */
export interface StoreOptions {
  /** The topology's name. */
  topology: string
  /** The options of the `registry` source. */
  options: RegistryOptions
  /** The clock (in ms since the Unix epoch), the log and the network. */
  context: Pick<SourceContext, 'now' | 'log' | 'fetch'>
  /** How long a change may take, in ms. */
  timeoutMs: number
}

/** How long a registry gives its store. It equals the client's timeout. */
export const STORE_TIMEOUT_MS = 5_000

/** Opens a store. The registry of a topology calls it on first use, and again only if that failed. */
export type OpenStore = (options: StoreOptions) => Promise<LeaseStore>

/** The stores that a host supports, by name. A registry whose config names none uses `memory`. */
export type Stores = Readonly<Partial<Record<NonNullable<RegistryOptions['store']>, OpenStore>>>
