// What a setup is deployed on: numbered hosts with a network namespace each, a DNS server, and the `rollcall` command.
import { startNamed } from '../../peers/dns/named.ts'
import { createCluster } from '../../support/cluster.ts'
import type { Programs } from './programs.ts'

export const NODE_HOSTS = [1, 2, 3, 4, 5, 6]
/** The host of the discovery function, the controller or the cluster's cron job. */
export const ROLLCALL_HOST = 7
export const DNS_HOST = 8
export const ZONE = 'example.test'
export const DNS_NAME = `app.${ZONE}`

export const addressOf = (host: number) => `10.77.0.${host}`
export const nodeOf = (host: number) => `app@${addressOf(host)}`
/** The host of an address or a node name. */
export const hostOf = (name: string) => Number(name.split('.').at(-1))

// In a PID namespace, a program's children end with it, even after SIGKILL. It ignores Ctrl-C, so it is tied to this
// process. Without a session of its own, a frozen child would get SIGHUP when the shell that started the tests exits.
const AS_GROUP = 'setpriv --pdeathsig KILL unshare --pid --kill-child --mount-proc setsid'.split(' ')

// A registry syncs each write, and serves no request meanwhile. On a disk that other tests keep busy, that can take
// longer than a request's timeout.
const IN_MEMORY = '/dev/shm'

// The network and the DNS server of each site clean up when the process exits.
process.setMaxListeners(100)

export type Site = Awaited<ReturnType<typeof openSite>>

export async function openSite(programs: Programs) {
  const cluster = await createCluster({ hosts: DNS_HOST, cli: programs.cli, parent: IN_MEMORY })
  const dns = await startNamed({ zones: { [ZONE]: [] }, host: cluster.machine(DNS_HOST), port: 53, logsQueries: true })
  for (const host of [...NODE_HOSTS, ROLLCALL_HOST]) {
    cluster.writeEtc(host, 'resolv.conf', `nameserver ${addressOf(DNS_HOST)}\n`)
  }

  return {
    ...cluster,
    programs,
    dns,

    /** Starts a command whose child processes end with it. Only SIGKILL ends it. */
    runGroup: (host: number, ...words: string[]) => cluster.run(host, ...AS_GROUP, ...words),

    /** Starts a script beside the discovery function, and returns the URL that it prints. It outlasts `end`. */
    async startService(script: string, ...args: string[]): Promise<string> {
      const service = cluster.spawn(ROLLCALL_HOST, ...AS_GROUP, process.execPath, script, ...args)
      const [, url] = await service.says(/listening on (\S+)\n/)
      return url
    },

    async close(): Promise<void> {
      await dns.stop()
      await cluster.close()
    },
  }
}
