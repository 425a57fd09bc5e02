import { RollcallError } from '../../core/common/error.ts'
import type { Observation } from '../../core/model/member.ts'
import {
  createAddressBook,
  type DnsResult,
  MAX_DNS_HOSTS,
  type DnsOptions,
  type DnsQuestion,
  longest,
  membersOf,
  nameUnder,
  reverseName,
} from '../../core/sources/dns.ts'
import { ownFamily } from '../../core/sources/family.ts'
import { type ParsedResponse, outcomeOf, together } from '../../core/sources/outcome.ts'
import { createDnsClient, type DnsClient } from './client.ts'
import { basenameFor } from '../shared/basename.ts'
import type { SourceContext } from '../source.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'

/** Finds the members of a full name. Each of its questions may take `ms`. Throws if no question gets an answer. */
export type FindName = (name: string, ms: number) => Promise<ParsedResponse>

/** Sends questions to the nameservers. */
export interface Nameservers {
  readonly ask: DnsClient
  /** Finds the full name of a query. Absent: each query is a full name. */
  readonly search?: (query: string, find: FindName) => Promise<ParsedResponse>
}

/** The values that all parts of one look share. */
interface Lookup {
  readonly options: DnsOptions
  readonly basename: string
  readonly types: readonly DnsQuestion['type'][]
  /** The IP families of an SRV target, the preferred one first. */
  readonly families: readonly ('A' | 'AAAA')[]
  readonly resolve: (question: DnsQuestion) => Promise<DnsResult>
  /** Notes for how long an answer holds on which this look depends. */
  readonly noted: <Answer extends Pick<DnsResult, 'holdsMs'>>(answer: Answer) => Answer
}

/**
 * Looks up all queries within `timeout`. NXDOMAIN and an answer without records are `complete` without members, with the reason. If
 * one query fails, the answer is `partial`. Throws if all fail.
 */
export async function lookUp(
  options: DnsOptions,
  context: SourceContext,
  nameserversFor: (options: DnsOptions, context: SourceContext) => Promise<Nameservers>,
): Promise<Observation> {
  const { source, self, signal: ending, now } = context
  const at = now()
  const basename = basenameFor(options.basename, context)
  const own = ownFamily(self)
  const families = own === 6 ? (['AAAA', 'A'] as const) : (['A', 'AAAA'] as const)
  // Nodes of the other family cannot connect to this one.
  const types = options.types ?? (own === undefined ? families : families.slice(0, 1))
  // While one of these answers is repeated, the list may be wrong for the same reason. So the longest time counts, also of an answer that a
  // name does not exist.
  const holds: (number | undefined)[] = []
  const noted: Lookup['noted'] = (answer) => {
    holds.push(answer.holdsMs)
    context.onTtl?.(answer.holdsMs)
    return answer
  }
  const finding = withTimeout({ ms: options.timeout, signal: ending }, async (signal) => {
    const { ask, search } = await nameserversFor(options, { ...context, signal })
    const client = createDnsClient(async (question, ms) => noted(await ask(question, ms)))
    const find: FindName = (name, ms) =>
      findName(name, { options, basename, types, families, noted, resolve: (question) => client(question, ms) })
    return await all([options.query].flat().map((query) => search?.(query, find) ?? find(query, options.timeout)))
  })
  // If the caller ended the look, the error is the caller's reason and not a timeout.
  const found = await finding.finally(() => ending.throwIfAborted())
  const outcome = outcomeOf(found)
  const [holdsMs, { members }] = [longest(holds), outcome]
  // If one answer is full, there may be more members than all answers list together. The decision compares `most` with the
  // number of members, so they are counted last, each once.
  const most = found.isFull ? members.length : MAX_DNS_HOSTS
  const isOpen = members.length > 0 && (found.isFull || members.length !== most)
  return { source, at, ...outcome, ...(holdsMs !== undefined && { holdsMs }), ...(isOpen && { most }) }
}

/** Looks up one type after the other, until the rest cannot add a node. */
async function findName(name: string, look: Lookup): Promise<ParsedResponse> {
  const parts: (ParsedResponse | RollcallError)[] = []
  for (const type of look.types) {
    const part = await findMembers({ name, type }, look).catch(failure)
    parts.push(part)
    if (part instanceof RollcallError ? part.code === 'dns_timeout' : isLastPart(part, look)) break
  }
  return together(parts)
}

/** Whether the name does not exist, which is so for all types (RFC 8020), or has addresses and each node must have only one. */
function isLastPart({ members, nobody = [] }: ParsedResponse, { options }: Lookup): boolean {
  return nobody.some(({ code }) => code === 'dns_nxdomain') || (options.types === undefined && members.length > 0)
}

async function findMembers(question: DnsQuestion, look: Lookup): Promise<ParsedResponse> {
  const answer = await look.resolve(question)
  const natural = question.type === 'SRV' ? 'hostname' : 'ip'
  if ((look.options.host ?? natural) === natural) return membersOf(look.basename, answer)
  const addresses = createAddressBook(answer.additionals)
  // An SRV answer lists a target once for each of its ports.
  const resolved = [...new Set(answer.hosts)].map((host) =>
    question.type === 'SRV' ? findByAddress(host, addresses, look) : findByName(host, question.name, look),
  )
  return together([
    { ...membersOf(look.basename, answer), members: [], warnings: answer.warnings },
    await all(resolved),
  ])
}

/** Finds the addresses of one family only. The two addresses of a dual-stack host would look like two nodes. */
async function findByAddress(
  name: string,
  addresses: ReturnType<typeof createAddressBook>,
  { basename, families, resolve, noted }: Lookup,
): Promise<ParsedResponse> {
  for (const type of families) {
    const known = addresses(name, type)
    // A server may omit addresses from the additional section to save space. Query those that are not there.
    const answer = known.hosts.length > 0 ? noted(known) : await resolve({ name, type })
    if (answer.hosts.length > 0 || answer.warnings.length > 0) return membersOf(basename, answer)
  }
  return skipped(`${name} has no address`)
}

async function findByName(address: string, domain: string, { basename, resolve }: Lookup): Promise<ParsedResponse> {
  const { hosts, warnings } = await resolve({ name: reverseName(address), type: 'PTR' })
  const name = nameUnder(domain, hosts)
  return name === undefined
    ? together([{ members: [], warnings }, skipped(`${address} has no PTR record`)])
    : membersOf(basename, { hosts: [name], isFull: false, warnings })
}

function skipped(problem: string): ParsedResponse {
  return { members: [], warnings: [`${problem}, so its node is skipped.`] }
}

/** Joins the answers of all parts. A part that fails becomes a warning. Throws the first failure if all fail. */
async function all(parts: readonly Promise<ParsedResponse>[]): Promise<ParsedResponse> {
  return together(await Promise.all(parts.map((part) => part.catch(failure))))
}

function failure(error: unknown): RollcallError {
  if (error instanceof RollcallError) return error
  throw error
}
