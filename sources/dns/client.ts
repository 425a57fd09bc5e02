import { RollcallError } from '../../core/common/error.ts'
import { type DnsResult, type DnsQuestion, isDnsName } from '../../core/sources/dns.ts'

// Enough for the reverse lookups of a /22 network. Further questions fail, and the answer is then `partial`.
const MAX_QUESTIONS = 1_000
// Parallel questions save time. Many more could exceed the nameserver's limit for one client, or the open files of this process.
const MAX_IN_FLIGHT = 32
// Real chains have two or three aliases. The limit ends a loop.
const MAX_ALIASES = 16

/** Sends one question, and waits at most `ms` for its answer. Throws if no server answers. */
export type DnsClient = (question: DnsQuestion, ms: number) => Promise<DnsResult>

/** Makes the client for one look. It follows aliases from answer to answer, and limits how many questions it sends, in total and at once. */
export function createDnsClient(ask: DnsClient): DnsClient {
  const run = createSemaphore(MAX_IN_FLIGHT)
  let questions = 0

  async function askBounded(question: DnsQuestion, ms: number): Promise<DnsResult> {
    // A target or an alias comes from a server and may contain any bytes. Encoded again, they could make another message.
    if (!isDnsName(question.name)) {
      throw new RollcallError('dns_malformed', `Invalid DNS name ${JSON.stringify(question.name)}.`)
    }
    if (++questions > MAX_QUESTIONS) {
      throw new RollcallError('dns_too_many_questions', `The lookup needs over ${MAX_QUESTIONS} DNS queries.`)
    }
    return await ask(question, ms)
  }

  return async function resolve(question, ms) {
    let { name } = question
    for (let aliases = 0; aliases <= MAX_ALIASES; aliases++) {
      const answer = await run(() => askBounded({ ...question, name }, ms))
      if (answer.alias === undefined) return answer
      name = answer.alias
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
