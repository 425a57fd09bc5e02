import { RollcallError } from '../../core/common/error.ts'
import { type DnsResult, type DnsOptions, type DnsQuestion } from '../../core/sources/dns.ts'
import type { DnsClient } from './client.ts'
import type { Nameservers } from './lookup.ts'
import { timeout } from './message.ts'
import { queryOverHttps } from './over-https.ts'
import { queryOverSockets, type SocketContext } from './over-sockets.ts'
import type { SystemResolver } from '../../runtime/dns/resolv-conf.ts'
import { search } from './search.ts'
import type { SourceContext } from '../source.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'

type Context = Pick<SourceContext, 'fetch' | 'now'> & Omit<SocketContext, 'withEdns'>

// A timeout may be a lost packet, or a firewall that drops EDNS. The others are how a server refuses EDNS: FORMERR, NOTIMP, BADVERS.
const RETRYABLE = new Set(['dns_timeout', 'dns_formerr', 'dns_notimp', 'dns_rcode_16'])

/** Creates the nameservers of a host with sockets: only `server`, or those of resolv.conf with its search list. */
export async function nameserversOf(
  { server, timeout: timeoutMs }: DnsOptions,
  context: Context & Pick<SourceContext, 'resolvConf'>,
): Promise<Nameservers> {
  const resolver = server === undefined ? await context.resolvConf?.() : resolverOf(server)
  if (resolver === undefined) throw new RollcallError('config', 'This host has no resolv.conf. Set `server`.')
  return {
    ask: createFailover(resolver, context),
    search: (query, find) => search(query, { names: resolver.namesFor(query), timeoutMs, find }),
  }
}

/** Creates a resolver with one server and no search list. Only `timeout` limits its tries. */
function resolverOf(server: string): SystemResolver {
  return {
    servers: [server],
    attempts: server.startsWith('udp:') ? 2 : 1,
    timeoutMs: Number.POSITIVE_INFINITY,
    namesFor: (query) => [query],
  }
}

/**
 * Creates a client that tries the servers in turn until one sends a complete response. Servers that time out or reject EDNS are then
 * retried without EDNS. Later queries start with the server and the mode that worked.
 */
function createFailover({ servers, attempts, timeoutMs }: SystemResolver, context: Context): DnsClient {
  const { signal } = context
  let order = servers
  let withEdns = true

  return async function ask(question, ms) {
    const tryMs = Math.min(timeoutMs, Math.ceil(ms / (servers.length * attempts)))
    let candidates = order
    let failure: unknown = timeout(question, ...order)
    let part: DnsResult | undefined
    for (let round = 0; round < attempts; round++) {
      const again: string[] = []
      for (const server of candidates) {
        if (signal.aborted) break
        try {
          const isFirst = withEdns && round === 0
          const result = await queryOnce(server, question, { ...context, ms: tryMs, withEdns: isFirst })
          part ??= result
          if (result.warnings.length > 0) continue
          order = [server, ...order.filter((other) => other !== server)]
          withEdns = isFirst
          return result
        } catch (error) {
          failure = error
          if (error instanceof RollcallError && RETRYABLE.has(error.code)) again.push(server)
        }
      }
      candidates = again
    }
    if (part === undefined) throw failure
    return part
  }
}

async function queryOnce(
  server: string,
  question: DnsQuestion,
  { ms, ...context }: Context & SocketContext & { ms: number },
): Promise<DnsResult> {
  return await withTimeout({ ms, signal: context.signal }, async (signal) => {
    try {
      const ask = server.startsWith('http') ? queryOverHttps : queryOverSockets
      return await ask(server, question, { ...context, signal })
    } catch (error) {
      throw signal.aborted && !(error instanceof RollcallError) ? timeout(question, server) : error
    }
  })
}
