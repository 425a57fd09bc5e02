// The data for the CloudWatch alarm of each topology whose `alert` is on: see infra/aws/discovery-function.ts.
//
// Silence says nothing, because a dead cluster, an app that is scaled to zero and one with a rare cron job are all
// silent. So the stack invokes the function once a minute, and it logs each verdict. A long deploy may be connected
// only between those invocations, so requests log that verdict too. The alarm takes the best one of each minute.
import type { Topology } from '../../api/topology.ts'
import { CHECK_INTERVAL_MS } from '../../health/monitor.ts'
import { createFreezingHost } from '../freezing.ts'

/** Logs whether the clusters are connected. */
export interface AlertLog {
  /** Queries the sources that are due, and logs every verdict. */
  onSchedule(): Promise<void>
  /** Logs the clusters that are connected, at most once a minute. Queries no source. */
  afterRequest(): void
}

const LOG_INTERVAL_MS = 60_000

/** Whether an event is from an EventBridge schedule. A caller of the URL cannot set this field. */
export function isScheduled(event: object): boolean {
  return 'detail-type' in event && event['detail-type'] === 'Scheduled Event'
}

/** Creates the log of one instance. */
export function createAlertLog(topologies: readonly Topology[], now = Date.now): AlertLog {
  const watched = topologies.filter(({ cache }) => cache.config.alert)
  // The app's own wait is brief after a request has waited in vain.
  const { waitForSources } = createFreezingHost(now)
  const connectedAt = new Map<Topology, number>()
  let checkedAt = now()
  const isWithin = (ms: number, at = -Infinity) => Math.abs(now() - at) < ms
  const isConnected = ({ health }: Topology) => health.current().status === 'connected'

  function write(topology: Topology, alert: 0 | 1): void {
    if (alert === 0) connectedAt.set(topology, now())
    // Lambda keeps the fields of an object, which the metric filter needs. A dimension must be ASCII.
    // oxlint-disable-next-line no-console -- `log.level` must not turn the alarm off
    console.info({ topology: encodeURIComponent(topology.name), alert })
  }

  async function check(topology: Topology): Promise<void> {
    await waitForSources(topology.cache.sources, {})
    write(topology, isConnected(topology) ? 0 : 1)
  }

  return {
    async onSchedule() {
      // A failed invocation has its own alarm.
      if (topologies.length === 0) {
        throw new Error('Cannot check the clusters: ROLLCALL_CONFIG is invalid. See the log.')
      }
      await Promise.all(watched.map(check))
    },

    afterRequest() {
      if (isWithin(CHECK_INTERVAL_MS, checkedAt)) return
      checkedAt = now()
      for (const topology of watched) {
        if (!isWithin(LOG_INTERVAL_MS, connectedAt.get(topology)) && isConnected(topology)) write(topology, 0)
      }
    },
  }
}
