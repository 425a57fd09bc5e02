// The store of a Durable Object on a real SQLite, with a clock that the test moves.
import { listLeases } from '../../../core/registry/lease.ts'
import { claimWithWorkers } from '../../../core/registry/workers.ts'
import { createObjectStore } from '../../../functions/stores/single-writer.ts'
import { createClock, createMemoryLog } from '../../support/scripted.ts'
import { createStorage } from '../hosts/cloudflare/object-storage.ts'

export const TTL_MS = 30_000
const RENEWAL_MS = 10_000
const TODAY = { createObjectStore, claim: claimWithWorkers }

/** `written` has the key of each row that was written. `restart` takes the code of another version. */
export async function openBusyStore() {
  const clock = createClock()
  const storage = createStorage()
  const written = []
  const exec = storage.sql.exec.bind(storage.sql)
  storage.sql.exec = (query, ...values) => {
    if (query.startsWith('INSERT')) written.push(values[0])
    return exec(query, ...values)
  }
  const instantOf = (registryClock) => ({ clock: registryClock, now: clock.now(), ttlMs: TTL_MS })
  let version
  let store

  async function restart(next = TODAY) {
    version = next
    const open = version.createObjectStore(storage, undefined, async () => {})
    store = await open({ options: { ttl: TTL_MS }, context: { now: clock.now, log: createMemoryLog() } })
  }

  function claim(node, fields = {}) {
    return store.change(node, (current, at) => version.claim({ node, id: '1', ...fields }, current, instantOf(at)))
  }

  /** Each node renews every 10 s, and they take turns. */
  async function renewFor(ms, nodes, fields = {}) {
    for (let passedMs = 0; passedMs < ms; passedMs += RENEWAL_MS) {
      for (const node of nodes) {
        await claim(node, fields)
        clock.pass(RENEWAL_MS / nodes.length)
      }
    }
  }

  async function read() {
    const { clock: registryClock, leases } = await store.read()
    return { at: instantOf(registryClock), leases }
  }

  async function listed() {
    const { leases, at } = await read()
    const { outcome, members } = listLeases(leases, at)
    return { outcome, nodes: members.map(({ node }) => node) }
  }

  await restart()
  return { clock, storage, written, restart, claim, renewFor, read, listed }
}
