// How long one more Elixir release takes to join a running cluster, with a controller at its defaults and a caching resolver in front of BIND. The
// baseline is a release that resolves the name and dials all peers itself, as libcluster does.
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { bootFlags } from '../../../cli/shared/boot-flags.ts'
import { startDnsdist, startNamed } from '../../peers/dns/named.ts'
import { type BuiltRelease, buildRelease, ELIXIR_OTP, type RunningRelease } from '../../peers/elixir/releases.ts'
import { freePort } from '../../support/free-ports.ts'
import { missingReleases } from '../../support/otp.ts'
import { startNode } from './child.ts'
import { type Figure, formatMs, median, type Skipped } from './figure.ts'
import { TIMED_APP, TIMED_FLAG, timeOf } from './joins-app.ts'

const NAME = 'one more release joins'
const COOKIE = 'bench'
const BOOT = 'boot@127.0.0.9'
const QUERY = 'app.bench.test'
const ROUNDS = 9
// A cluster that has just lost a node is busy with that for a moment.
const REST_MS = 500

interface Place {
  readonly root: string
  readonly directory: string
}

interface Setting {
  readonly size: number
  readonly ttlS: number
}

/** The times of one round, in ms. All but `listed` count from the start of the node's distribution. */
interface Round {
  readonly baseline: number
  readonly withBoot: number
  readonly startWithBoot: number
  readonly startWithout: number
  readonly listed: number
  readonly restart: number
}

/** Measures joins into clusters of 5 and of 20 nodes, with a TTL of 0 and of 5 s. */
export async function joinFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const missing = missingReleases([ELIXIR_OTP], 'elixir', 'named', 'nsupdate', 'dnsdist')
  if (missing !== false) return [{ name: NAME, skipped: missing }]
  if (!existsSync(join(place.root, 'dist/agent/cli.js'))) return [{ name: NAME, skipped: 'needs npm run build' }]
  const release = await buildRelease(TIMED_APP, [TIMED_FLAG])
  try {
    const figures: Figure[] = []
    for (const setting of [5, 20].flatMap((size) => [0, 5].map((ttlS) => ({ size, ttlS })))) {
      process.stderr.write(`${setting.size} nodes, TTL ${setting.ttlS}\n`)
      figures.push(...figuresOf(await measure(release, { ...place, ...setting }), setting))
    }
    return figures
  } finally {
    await release.remove()
  }
}

async function measure(release: BuiltRelease, { root, directory, size, ttlS }: Place & Setting): Promise<Round[]> {
  const addresses = Array.from({ length: size }, (_, index) => `127.0.1.${index + 1}`)
  const named = await startNamed({ zones: { 'bench.test': addresses.map((address) => `app ${ttlS} A ${address}`) } })
  const resolver = await startDnsdist({ backend: named, caches: true })
  const port = await freePort()
  const config = {
    distribution: { beam: { mode: 'controller', cookie: COOKIE, port, boot: BOOT } },
    topologies: { web: { sources: [{ dns: { query: `${QUERY}.`, basename: 'app', server: resolver.server } }] } },
  }
  await writeFile(join(directory, 'joins.json'), JSON.stringify(config))

  function start(address: string, env: Record<string, string> = {}): RunningRelease {
    const ERL_FLAGS = `-erl_epmd_port ${port} -kernel inet_dist_use_interface {${address.replaceAll('.', ',')}}`
    return release.run({ node: `app@${address}`, cookie: COOKIE, env: { ERL_FLAGS, ...env } })
  }

  const members = addresses.map((address) => start(address))
  await Promise.all(members.map((member) => timeOf(member, 'distribution')))
  const controller = startNode(['dist/agent/cli.js', 'agent', '--config', join(directory, 'joins.json')], { root })

  /** When the last of the other members saw a node come up or go down. */
  async function seenByAll({ node }: RunningRelease, event: 'nodeup' | 'nodedown', after: number): Promise<number> {
    const others = members.filter((member) => member.node !== node)
    return Math.max(...(await Promise.all(others.map((member) => timeOf(member, `${event} ${node}`, after)))))
  }

  async function timesOf(added: RunningRelease): Promise<{ started: number; connected: () => Promise<number> }> {
    const from = await timeOf(added, 'distribution')
    const connected = async () => (await seenByAll(added, 'nodeup', from)) - from
    return { started: (await timeOf(added, 'application')) - from, connected }
  }

  async function stop(added: RunningRelease): Promise<void> {
    await delay(REST_MS)
    const stoppedAt = Date.now()
    await added.kill()
    await seenByAll(added, 'nodedown', stoppedAt)
    await delay(REST_MS)
  }

  async function runRound(round: number): Promise<Round> {
    const byItself = start(`127.0.2.${round}`, { DIAL: QUERY, DNS_PORT: new URL(resolver.server).port })
    const baseline = await (await timesOf(byItself)).connected()
    await stop(byItself)

    const caller = start(`127.0.3.${round}`, { ERL_AFLAGS: bootFlags([BOOT]).join(' ') })
    const { started: startWithBoot, connected } = await timesOf(caller)
    const withBoot = await connected()
    await stop(caller)

    const address = `127.0.4.${round}`
    const plain = start(address)
    const { started: startWithout } = await timesOf(plain)
    // The record is added at any moment of a TTL, and of the controller's polling.
    await delay(Math.random() * Math.max(ttlS, 1) * 1_000)
    const listedAt = Date.now()
    await named.update(`update add ${QUERY} ${ttlS} A ${address}`)
    const listed = (await seenByAll(plain, 'nodeup', listedAt)) - listedAt
    await stop(plain)

    const again = start(address)
    const restart = await (await timesOf(again)).connected()
    await named.update(`update delete ${QUERY} A ${address}`)
    await stop(again)
    return { baseline, withBoot, startWithBoot, startWithout, listed, restart }
  }

  try {
    await Promise.all(members.map((member) => seenByAll(member, 'nodeup', 0)))
    const rounds: Round[] = []
    for (let round = 1; round <= ROUNDS; round++) rounds.push(await runRound(round))
    return rounds
  } finally {
    await Promise.all([controller.end(), resolver.stop(), named.stop(), ...members.map((member) => member.kill())])
  }
}

function figuresOf(rounds: readonly Round[], { size, ttlS }: Setting): Figure[] {
  const of = (key: keyof Round) => median(rounds.map((round) => round[key]))
  function figure(name: string, subjectMs: number, floorMs: number, atMost?: number): Figure {
    const times = { subject: formatMs(subjectMs), floor: floorMs === 0 ? '0' : formatMs(floorMs) }
    const aim = atMost !== undefined && { aim: { atMost } }
    return { name: `${size} nodes, TTL ${ttlS}: ${name}`, ...times, value: subjectMs - floorMs, unit: 'ms', ...aim }
  }
  return [
    figure('with boot, connected to all', of('withBoot'), of('baseline'), size === 5 ? 50 : 100),
    figure('with boot, the application starts', of('startWithBoot'), of('startWithout'), 300),
    figure('without boot, from listed to connected', of('listed'), 0, ttlS === 0 ? 500 : undefined),
    figure('without boot, a restart under the same name', of('restart'), 0, 100),
  ]
}
