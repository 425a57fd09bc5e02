// How long one more Elixir release takes to join a running cluster, with a controller at its defaults and a caching resolver in front of BIND. The
// baseline is a release that resolves the name and dials all peers itself, as libcluster does.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { bootFlags } from '../../../cli/project/boot-flags.ts'
import { type BuiltRelease, buildRelease, ELIXIR_OTP, type RunningRelease } from '../../peers/elixir/releases.ts'
import { missingReleases } from '../../support/otp.ts'
import { type Figure, formatMs, median, type Skipped } from './figure.ts'
import { TIMED_APP, TIMED_FLAG, timeOf } from './joins-app.ts'
import { BOOT, QUERY, startCluster } from './release-cluster.ts'

const NAME = 'one more release joins'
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

async function measure(release: BuiltRelease, setting: Place & Setting): Promise<Round[]> {
  const { ttlS } = setting
  const cluster = await startCluster(release, setting)
  const { named, start, seenByAll, dialling } = cluster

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
    const byItself = start(`127.0.2.${round}`, dialling)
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
    const rounds: Round[] = []
    for (let round = 1; round <= ROUNDS; round++) rounds.push(await runRound(round))
    return rounds
  } finally {
    await cluster.end()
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
    figure('with boot, connected to all', of('withBoot'), of('baseline'), size === 5 ? 10 : 20),
    figure('with boot, the application starts', of('startWithBoot'), of('startWithout'), 300),
    figure('without boot, from listed to connected', of('listed'), 0, ttlS === 0 ? 500 : undefined),
    figure('without boot, a restart under the same name', of('restart'), 0, 100),
  ]
}
