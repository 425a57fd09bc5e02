import { createClient } from '../../../clients/typescript/client.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { jitter } from '../../../core/common/backoff.ts'

// `node agents-peer.ts URL TOPOLOGY COUNT WAIT_MS INTERVAL_MS` runs COUNT clients. Like agents, each waits for changes, or polls at the
// interval if it may not wait. The program prints `ready` when every client has its first list and waits, and `heard REVISION MS` for each
// client that gets a new list, with MS since the epoch.
const [url = '', topology = '', count = '0', waitMs = '0', intervalMs = '0'] = process.argv.slice(2)
const { signal } = new AbortController()

async function poll(onFirst: () => void): Promise<void> {
  const client = createClient({ url, topology, timeoutMs: 30_000 })
  let { revision } = await client.members()
  onFirst()
  for (;;) {
    const listing = await client.members({ waitMs: jitter(Number(waitMs), systemClock) })
    if (!listing.waits) await systemClock.sleep(jitter(Number(intervalMs), systemClock), signal)
    if (listing.revision === revision) continue
    revision = listing.revision
    process.stdout.write(`heard ${revision} ${performance.timeOrigin + performance.now()}\n`)
  }
}

let waiting = 0
const clients = Array.from({ length: Number(count) }, () =>
  poll(() => {
    if (++waiting === Number(count)) process.stdout.write('ready\n')
  }),
)
await Promise.all(clients)
