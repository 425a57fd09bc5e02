import { RollcallError } from '../../core/common/error.ts'
import { type DnsOptions, dnsOptionsSchema } from '../../core/sources/dns.ts'
import { lookUp, type Nameservers } from './lookup.ts'
import { queryOverHttps } from './over-https.ts'
import type { Source, SourceContext } from '../source.ts'

// A host without sockets has no resolv.conf. For a Worker, this is the nearest resolver.
const CLOUDFLARE = 'https://cloudflare-dns.com/dns-query'

/** The `dns` source of a host without sockets. It queries one server over HTTPS, and has no search list. */
export const edgeDnsSource: Source<DnsOptions> = {
  options: dnsOptionsSchema,
  look: (options, context) => lookUp(options, context, httpsNameserver),
}

/** Creates the only nameserver of a host without sockets. Throws `config` if `server` has no https:// address. */
export async function httpsNameserver(
  { server = CLOUDFLARE }: DnsOptions,
  { fetch, signal, now }: Pick<SourceContext, 'fetch' | 'signal' | 'now'>,
): Promise<Nameservers> {
  if (!server.startsWith('http')) {
    throw new RollcallError('config', `Cannot query ${server} without sockets. Use an https:// server.`)
  }
  return { ask: (question) => queryOverHttps(server, question, { fetch, signal, now }) }
}
