// A large cluster of JavaScript services on `serve` and on workerd, beside the last release and etcd.
import { execFile } from 'node:child_process'
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { missingPrograms } from '../../support/programs.ts'
import { LAST_RELEASE, missingCommit, unpackSource } from '../../support/released-source.ts'
import { type Figure, formatMs, type Skipped } from './figure.ts'
import { HOSTS } from './registry-hosts.ts'
import { workersCost } from './usage-costs.ts'
import { mapUsage } from './usage-meter.ts'

const SIZE = Number(process.env.MEMBERS ?? 1_000)
const AIMS = { singleMs: 300, deployMs: 1_000, megabytes: 8, cpuRatio: 1, rows: 150 }
// A long row is written again after 19 of its 20 TTLs. The measured time is too short to include that.
const LONG_ROW_MINUTES = 9.5
// Workers Paid bills 20 incoming messages as one request.
const MESSAGES_PER_REQUEST = 20

export async function membersFigures({ root, directory }): Promise<(Figure | Skipped)[]> {
  const missing = missingPrograms('unshare', 'ip') || missingCommit()
  if (missing) return [{ name: 'members', skipped: missing }]
  const released = unpackSource(await mkdtemp(join(directory, 'released-')))

  async function run(name: string, options: object) {
    process.stderr.write(`  ${name} …\n`)
    const given = { size: SIZE, source: root, directory: await mkdtemp(join(directory, 'members-')), ...options }
    const command = [process.execPath, join(import.meta.dirname, 'members-run.ts'), JSON.stringify(given)]
    const isolated = ['--map-root-user', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', '-', ...command]
    return JSON.parse((await promisify(execFile)('unshare', isolated)).stdout)
  }

  const lacksEtcd = missingPrograms('etcd')
  const etcd = lacksEtcd ? undefined : await run('etcd', { kind: 'etcd' })
  const figures: (Figure | Skipped)[] = lacksEtcd ? [{ name: 'members: etcd', skipped: lacksEtcd }] : []
  for (const kind of HOSTS) {
    const old = await run(`${kind}, ${LAST_RELEASE.version}`, { kind, source: released.root })
    const plain = await run(kind, { kind })
    const live = await run(`${kind}, live`, { kind, live: true })
    const own = [...changeFigures(live, etcd), ...restFigures({ old, plain, live, etcd })]
    if (kind === 'workerd') own.push(...costFigures({ old, plain, live }))
    figures.push(...own.map((figure) => ({ ...figure, name: `${kind}, ${SIZE} members: ${figure.name}` })))
  }
  return figures
}

function changeFigures(live, etcd): Figure[] {
  const timeOf = (name: string, key: string): Figure => ({
    name,
    subject: formatMs(live[key]),
    floor: etcd && key in AIMS ? `etcd ${formatMs(etcd[key])}` : '',
    value: live[key],
    unit: 'ms',
    ...(key in AIMS && { aim: { atMost: AIMS[key] } }),
  })
  return [
    timeOf('slowest start or leave', 'singleMs'),
    timeOf('the same, with two replacements a second', 'deployMs'),
    timeOf('median drain in that deploy', 'drainMs'),
    timeOf('slowest drain', 'slowestDrainMs'),
    countFigure('running peers that were removed', live.wronglyRemoved, '', 0),
  ]
}

function restFigures({ old, plain, live, etcd }): Figure[] {
  const floorOf = (format) =>
    [`${LAST_RELEASE.version} ${format(old.rest)}`, ...(etcd ? [`etcd ${format(etcd.rest)}`] : [])].join(', ')
  const megabytes = floorOf((rest) => rest.megabytes.toFixed(1))
  const cpuMs = floorOf((rest) => formatMs(rest.cpuMs))
  return Object.entries({ live, 'not live': plain }).flatMap(([mode, { rest }]) => [
    countFigure(`MB a minute at rest, ${mode}`, rest.megabytes, megabytes, AIMS.megabytes),
    {
      name: `CPU time a minute at rest, ${mode}`,
      subject: formatMs(rest.cpuMs),
      floor: cpuMs,
      value: rest.cpuMs / old.rest.cpuMs,
      unit: 'x',
      aim: { atMost: AIMS.cpuRatio },
    },
    countFigure(
      `rows a minute at rest, ${mode}`,
      rowsOf(rest),
      `${LAST_RELEASE.version} ${rowsOf(old.rest).toFixed(0)}`,
      AIMS.rows,
    ),
  ])
}

function costFigures({ old, plain, live }): Figure[] {
  function costOf(rest): number {
    const objectRequests = rest.objectRequests + rest.messages / MESSAGES_PER_REQUEST
    const billed = { requests: rest.requests, objectRequests, rowsWritten: rowsOf(rest) }
    return workersCost(
      mapUsage((key) => billed[key] ?? 0),
      1,
    )
  }
  const before = `${LAST_RELEASE.version} ${costOf(old.rest).toFixed(0)}`
  return Object.entries({ live, 'not live': plain }).map(([mode, { rest }]) =>
    countFigure(`dollars a month on Workers Paid, ${mode}`, costOf(rest), before),
  )
}

function rowsOf({ rowsWritten }): number {
  return rowsWritten + SIZE / LONG_ROW_MINUTES
}

function countFigure(name: string, amount: number, floor: string, atMost?: number): Figure {
  const value = Number(amount.toFixed(1))
  return { name, subject: String(value), floor, value, unit: 'count', ...(atMost !== undefined && { aim: { atMost } }) }
}
