// What real nodes use of the projects that `init worker` and `init lambda` write, and what that costs.
import {
  buildPrograms,
  missingForClusters,
  missingForLambda,
  missingForWorkers,
  type Programs,
} from '../../guarantees/lab/programs.ts'
import type { Figure, Skipped } from './figure.ts'
import { LAMBDA, measureProduction, measureRest, NODES, type Production, WORKERS } from './usage-clusters.ts'
import { DAY_MINUTES, freePlanOf, lambdaCost, workersCost } from './usage-costs.ts'
import { mapUsage, MINUTE_MS, type Usage } from './usage-meter.ts'

const AIMS = { restRequests: 6.2, faultRequests: 7, openPercent: 3, namedS: 30 }
const DEPLOYS_PER_DAY = 10
const DEPLOY_STEP_MS = 10_000
const PRICED_SIZES = [3, 10, 100]

const BILLS = {
  Workers: {
    costOf: workersCost,
    items: { objectRequests: 'object requests', rowsWritten: 'rows written', rowsRead: 'rows read' },
  },
  Lambda: {
    costOf: lambdaCost,
    items: { writeUnits: 'DynamoDB write units', readUnits: 'DynamoDB read units' },
  },
}

export async function usageFigures(): Promise<(Figure | Skipped)[]> {
  const missing = missingForClusters() || missingForWorkers() || missingForLambda()
  if (missing !== false) return [{ name: 'usage', skipped: missing }]
  const programs = await buildPrograms()
  const runs = [
    measureProduction(WORKERS, programs),
    measureProduction(LAMBDA, programs),
    measureSmall(programs),
  ] as const
  await Promise.allSettled(runs)
  const [workers, lambda, small] = await Promise.all(runs)
  return [
    ...platformFigures('Workers', workers, small.loneOnWorkers),
    openFigure('at rest', workers.rest),
    openFigure('wrong cookie', workers.fault),
    ...platformFigures('Lambda', lambda, small.loneOnLambda),
    ...freePlanFigures(workers, small.staging),
  ]
}

/** In turn, these take about as long as one production cluster. */
async function measureSmall(programs: Programs) {
  return {
    loneOnWorkers: await measureRest(WORKERS, programs, [1]),
    loneOnLambda: await measureRest(LAMBDA, programs, [1]),
    staging: await measureRest(WORKERS, programs, [1, 2]),
  }
}

function platformFigures(platform: keyof typeof BILLS, production: Production, lone: Usage): Figure[] {
  const { rest, fault, deploy, namedMs } = production
  const { items, costOf } = BILLS[platform]
  const perNode = (usage: Usage) => mapUsage((key) => usage[key] / NODES.length)

  function itemFigures(situation: string, usage: Usage, maxRequests?: number): Figure[] {
    const others = Object.entries({ ...items, logLines: 'log lines' })
    return [
      amountFigure(`${platform}, ${situation}: requests`, usage.requests, maxRequests),
      ...others.map(([key, item]) => amountFigure(`${platform}, ${situation}: ${item}`, usage[key])),
    ]
  }

  return [
    ...itemFigures('at rest, per node and minute', perNode(rest), AIMS.restRequests),
    ...itemFigures('wrong cookie, per node and minute', perNode(fault), AIMS.faultRequests),
    ...itemFigures('lone node, per minute', lone, AIMS.restRequests),
    ...itemFigures('one rolling deploy', deploy),
    ...Object.entries(namedMs).map(([name, ms]) =>
      amountFigure(`${platform}: seconds until the health names ${name}`, ms / 1_000, AIMS.namedS),
    ),
    ...PRICED_SIZES.map((size) =>
      amountFigure(`${platform}: dollars a month for ${size} nodes`, costOf(rest, scaleWithDeploys(size))),
    ),
  ]
}

/**
 * How many times the measured cluster at rest a cluster of this size uses. From the start of a deploy until a minute
 * after it, a plan follows each renewal (client-deploys.ts), so that time counts twice.
 */
function scaleWithDeploys(size: number): number {
  const deployMinutes = DEPLOYS_PER_DAY * ((size * DEPLOY_STEP_MS) / MINUTE_MS + 1)
  return (size / NODES.length) * (1 + deployMinutes / DAY_MINUTES)
}

function openFigure(situation: string, { openMs }: Usage): Figure {
  const name = `Workers, ${situation}: % of the time with an open object request`
  return amountFigure(name, (100 * openMs) / MINUTE_MS, AIMS.openPercent)
}

/** A day of production and staging, with the deploys, and with a broken node wherever that uses more. */
function freePlanFigures({ rest, fault, deploy }: Production, staging: Usage): Figure[] {
  const minute = mapUsage((key) => Math.max(rest[key], fault[key]) + staging[key])
  const day = mapUsage((key) => DAY_MINUTES * minute[key] + DEPLOYS_PER_DAY * deploy[key])
  return freePlanOf(day).map(({ name, used, limit }) => ({
    name: `free plan, a day of 5 + 2 nodes: ${name}`,
    subject: used.toFixed(0),
    floor: String(limit),
    value: used / limit,
    unit: 'x',
    aim: { atMost: 1 },
  }))
}

function amountFigure(name: string, amount: number, atMost?: number): Figure {
  const value = Number(amount.toFixed(2))
  return { name, subject: String(value), floor: '', value, unit: 'count', ...(atMost && { aim: { atMost } }) }
}
