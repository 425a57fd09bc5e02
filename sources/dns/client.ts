import { RollcallError } from '../../core/common/error.ts'
import { type DnsResult, type DnsQuestion, isDnsName } from '../../core/sources/dns.ts'

// Enough for the reverse lookups of a /22 network. Further queries fail, and the result is then `partial`.
const MAX_QUERIES = 1_000
// Parallel queries save time. Many more could exceed the nameserver's limit for one client, or the open files of this process.
const MAX_IN_FLIGHT = 32
// Real chains have two or three aliases. The limit ends a loop.
const MAX_ALIASES = 16

/** Sends one query, and waits at most `ms` for its response. Throws if no server responds. */
export type DnsClient = (question: DnsQuestion, ms: number) => Promise<DnsResult>

/** Creates the client for one lookup. It follows CNAME chains, and limits the total and the concurrent number of queries. */
export function createDnsClient(ask: DnsClient): DnsClient {
  const run = createSemaphore(MAX_IN_FLIGHT)
  let queries = 0

  async function queryBounded(question: DnsQuestion, ms: number): Promise<DnsResult> {
    // A target or an alias comes from a server and may contain any bytes. Re-encoded, they could form a different message.
    if (!isDnsName(question.name)) {
      throw new RollcallError('dns_malformed', `Invalid DNS name ${JSON.stringify(question.name)}.`)
    }
    if (++queries > MAX_QUERIES) {
      throw new RollcallError('dns_too_many_questions', `The lookup needs over ${MAX_QUERIES} DNS queries.`)
    }
    return await ask(question, ms)
  }

  return async function resolve(question, ms) {
    let { name } = question
    for (let aliases = 0; aliases <= MAX_ALIASES; aliases++) {
      const result = await run(() => queryBounded({ ...question, name }, ms))
      if (result.alias === undefined) return result
      name = result.alias
    }
    throw new RollcallError('dns_alias_loop', `${question.name} has a chain of over ${MAX_ALIASES} CNAMEs.`)
  }
}

/** Runs at most `free` calls at once. The others wait in order. */
function createSemaphore(free: number) {
  const waiting: (() => void)[] = []
  return async function run<Result>(call: () => Promise<Result>): Promise<Result> {
    if (free > 0) free--
    else await new Promise<void>((resolve) => waiting.push(resolve))
    try {
      return await call()
    } finally {
      const next = waiting.shift()
      if (next === undefined) free++
      else next()
    }
  }
}
