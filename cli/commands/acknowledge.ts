// `rollcall acknowledge`: tells a discovery function that its lost nodes are gone permanently.
import { listNames } from '../../core/common/excerpt.ts'
import { RollcallError } from '../../core/common/error.ts'
import { acknowledgeLosses, type FunctionTarget, parseFunctionUrl, readHealths } from '../remote/function-health.ts'
import { printLines } from '../terminal/print.ts'

/** Ends the losses of one topology. Throws `usage` if several have some, and the URL does not choose one. */
export async function acknowledge(options: { url?: string }): Promise<number> {
  const given = options.url ?? process.env['ROLLCALL_URL']?.trim()
  if (!given)
    throw new RollcallError('usage', "The discovery function's URL is missing. Pass --url, or set ROLLCALL_URL.")
  const target = parseFunctionUrl(given, options.url === undefined ? 'ROLLCALL_URL' : '--url')
  const topology = target.topology ?? (await findTopologyWithLosses(target))
  const nodes = topology === undefined ? [] : await acknowledgeLosses({ url: target.url, topology })
  if (nodes.length === 0) printLines([`No lost node to acknowledge at ${target.url}.`])
  else printLines([`Acknowledged in ${topology} at ${target.url}:`, ...nodes.map((node) => `  ${node}`)])
  return 0
}

/** The operator may know of only one topology's loss, so the command never ends those of several. */
async function findTopologyWithLosses(target: FunctionTarget): Promise<string | undefined> {
  const names = (await readHealths(target)).flatMap(({ topology, lost }) => (lost ? topology : []))
  const [first, second] = names
  if (first === undefined || second === undefined) return first
  const advice = `Choose one, as in --url ${target.url}/v1/topologies/${encodeURIComponent(first)}.`
  throw new RollcallError('usage', `Several topologies have lost nodes: ${listNames(names)}. ${advice}`)
}
