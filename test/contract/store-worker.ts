import type { Crash } from '../../core/registry/crashes.ts'
import type { Claim } from '../../core/registry/lease.ts'
import { describeError } from '../../core/common/error.ts'
import { createObjectStore, type ObjectStorage, sweep } from '../../functions/stores/single-writer.ts'
import { createFunction, createInstance, FEW_MEMBERS, type Instance } from './store-instance.ts'

/** A test's call of a store in a Durable Object, as JSON. */
export interface StoreCall {
  topology: string
  now: number
  claim?: Claim
  release?: Pick<Claim, 'node' | 'id'>
  crash?: Crash
  reportOf?: string
  lostNodes?: true
  /** Does the work of the alarm. */
  sweep?: true
}

interface Namespace {
  idFromName(name: string): object
  get(id: object): { fetch(request: string | Request, init?: RequestInit): Promise<Response> }
}

/** A Durable Object that only has a store. Like the real one, it opens the store once. */
export class StoreObject {
  readonly #storage: ObjectStorage
  #instance: Instance | undefined
  #function: typeof fetch | undefined

  constructor({ storage }: { storage: ObjectStorage }) {
    this.#storage = storage
  }

  async fetch(request: Request): Promise<Response> {
    const topologyServed = servedIn(request)
    if (topologyServed !== undefined) {
      const stores = { 'durable-object': createObjectStore(this.#storage) }
      this.#function ??= createFunction({ store: 'durable-object' }, stores, topologyServed, FEW_MEMBERS)
      return await this.#function(request)
    }
    const {
      topology,
      now,
      claim,
      release,
      crash,
      reportOf,
      lostNodes,
      sweep: isSweep,
    } = (await request.json()) as StoreCall
    const stores = { 'durable-object': createObjectStore(this.#storage) }
    const instance = (this.#instance ??= createInstance({ store: 'durable-object' }, stores, topology))
    try {
      if (claim) return Response.json(await instance.claim(claim, now))
      if (release) return Response.json(await instance.release(release, now))
      if (crash) return Response.json(await instance.recordCrash(crash, now))
      if (reportOf) return Response.json(await instance.reportOf(reportOf))
      if (lostNodes) return Response.json(await instance.lostNodes())
      if (isSweep !== true) return Response.json(await instance.look(now))
      await sweep(this.#storage, now)
      const rows = this.#storage.sql.exec('SELECT node FROM leases').toArray().length
      const alarm = await this.#storage.getAlarm()
      return Response.json({ rows, alarm })
    } catch (error) {
      return Response.json(describeError(error), { status: 500 })
    }
  }

  /** workerd only sets an alarm if this method exists. The tests call `sweep` instead. */
  async alarm(): Promise<void> {}
}

export default {
  async fetch(request: Request, { STORE }: { STORE: Namespace }): Promise<Response> {
    const served = servedIn(request)
    if (served !== undefined) return await STORE.get(STORE.idFromName(served)).fetch(request)
    const body = await request.text()
    const { topology } = JSON.parse(body) as StoreCall
    return await STORE.get(STORE.idFromName(topology)).fetch('http://object.test', { method: 'POST', body })
  },
}

/** The topology in the path of a request to the function. Undefined for a {@link StoreCall}. */
function servedIn({ url }: Request): string | undefined {
  return /\/topologies\/([^/]+)/.exec(url)?.[1]
}
