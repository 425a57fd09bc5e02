import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { AUTHORITATIVE_ANSWER, decode, encode } from 'dns-packet'
import { MAX_DNS_HOSTS } from '../../../core/sources/dns.ts'

/** An authoritative DNS server. Like Route 53, it answers with a random sample of at most eight addresses. */
export interface Samples {
  readonly address: string
  readonly port: number
  /** Sets the addresses to draw from. */
  serve(addresses: readonly string[]): void
  /** Its samples so far. Queries within half a TTL share one, so with a TTL of 0 each query has its own. */
  readonly answers: readonly (readonly string[])[]
  stop(): Promise<void>
}

export interface SamplesOptions {
  /** The name that has the addresses, without a trailing dot. Other names have none. */
  readonly name: string
  readonly ttlMs: number
  /** Returns random numbers from 0 to below 1. */
  readonly next: () => number
}

/** Starts a server on the loopback. */
export async function startSamples({ name, ttlMs, next }: SamplesOptions): Promise<Samples> {
  let served: readonly string[] = []
  const answers: string[][] = []
  let drawnAt = -Infinity

  // Unlike a resolver, dnsdist forwards each query that arrives while it refills its cache. They share one response.
  function currentAnswer(): string[] {
    if (performance.now() - drawnAt >= ttlMs / 2) {
      drawnAt = performance.now()
      answers.push(draw(served, next))
    }
    return answers.at(-1)
  }

  const socket = createSocket('udp4', (bytes, { address, port }) => {
    const { id, questions = [] } = decode(bytes)
    // A cache also queries other names, to check that the server runs.
    const isAsked = questions[0]?.name === name
    const drawn = isAsked ? currentAnswer() : []
    const records = drawn.map((data) => ({ type: 'A' as const, name, ttl: ttlMs / 1_000, data }))
    const response = encode({ type: 'response', id, flags: AUTHORITATIVE_ANSWER, questions, answers: records })
    socket.send(response, port, address)
  })
  socket.bind(0, '127.0.0.1')
  await once(socket, 'listening')
  return {
    address: '127.0.0.1',
    port: socket.address().port,
    serve(addresses) {
      served = addresses
    },
    answers,
    async stop() {
      socket.close()
      await once(socket, 'close')
    },
  }
}

function draw(addresses: readonly string[], next: () => number): string[] {
  const lots = addresses.map((address) => ({ address, lot: next() }))
  return lots
    .toSorted((a, b) => a.lot - b.lot)
    .slice(0, MAX_DNS_HOSTS)
    .map(({ address }) => address)
}
