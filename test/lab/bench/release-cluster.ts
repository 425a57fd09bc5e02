// A cluster of Elixir releases, listed by BIND behind a caching resolver. A controller at its defaults connects them, or they poll DNS themselves.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { startDnsdist, startNamed } from '../../peers/dns/named.ts'
import type { BuiltRelease, RunningRelease } from '../../peers/elixir/releases.ts'
import { freePort } from '../../support/free-ports.ts'
import { startNode } from './child.ts'
import { timeOf } from './joins-app.ts'

export const BOOT = 'boot@127.0.0.9'
export const QUERY = 'app.bench.test'
const COOKIE = 'bench'

interface ClusterSetting {
  readonly root: string
  readonly directory: string
  readonly size: number
  readonly ttlS: number
  /** Whether the nodes poll DNS, and there is no controller. */
  readonly polls?: boolean
}

/** Starts a cluster of the release of joins-app.ts, and waits until it is fully connected. */
export async function startCluster(release: BuiltRelease, { root, directory, size, ttlS, polls }: ClusterSetting) {
  const addresses = Array.from({ length: size }, (_, index) => `127.0.1.${index + 1}`)
  const named = await startNamed({ zones: { 'bench.test': addresses.map((address) => `app ${ttlS} A ${address}`) } })
  const resolver = await startDnsdist({ backend: named, caches: true })
  const port = await freePort()
  const config = {
    distribution: { beam: { mode: 'controller', cookie: COOKIE, port, boot: BOOT } },
    topologies: { web: { sources: [{ dns: { query: `${QUERY}.`, basename: 'app', server: resolver.server } }] } },
  }
  const file = join(directory, `cluster-${port}.json`)
  await writeFile(file, JSON.stringify(config))
  /** The variables of a node that dials its peers itself. */
  const dialling = { DIAL: QUERY, DNS_PORT: new URL(resolver.server).port }

  function start(address: string, env: Record<string, string> = {}): RunningRelease {
    const ERL_FLAGS = `-erl_epmd_port ${port} -kernel inet_dist_use_interface {${address.replaceAll('.', ',')}}`
    return release.run({ node: `app@${address}`, cookie: COOKIE, env: { ERL_FLAGS, ...env } })
  }

  /** When the last of the other members saw a node come up or go down. */
  async function seenByAll({ node }: RunningRelease, event: 'nodeup' | 'nodedown', after: number): Promise<number> {
    const others = members.filter((member) => member.node !== node)
    return Math.max(...(await Promise.all(others.map((member) => timeOf(member, `${event} ${node}`, after)))))
  }

  const members: RunningRelease[] = []
  let controller: ReturnType<typeof startNode> | undefined
  async function end(): Promise<void> {
    await Promise.all([controller?.end(), resolver.stop(), named.stop(), ...members.map((member) => member.kill())])
  }

  try {
    members.push(...addresses.map((address) => start(address, polls ? { ...dialling, POLLS: 'true' } : {})))
    await Promise.all(members.map((member) => timeOf(member, 'distribution')))
    if (!polls) controller = startNode(['dist/agent/cli.js', 'agent', '--config', file], { root })
    await Promise.all(members.map((member) => seenByAll(member, 'nodeup', 0)))
  } catch (error) {
    await end()
    throw error
  }
  return { members, controller, named, dialling, start, seenByAll, end }
}
