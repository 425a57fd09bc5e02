// The `dns` source has its own stub resolver, because the system's reports neither TTLs nor truncation and does not exist on Workers. lookup.ts turns
// records into members, search.ts walks the search list, client.ts follows CNAMEs, nameservers.ts fails over between servers, and over-sockets.ts and
// over-https.ts send one query. `core/sources/dns.ts` interprets a response.
import { type DnsOptions, dnsOptionsSchema } from '../../core/sources/dns.ts'
import { lookUp } from './lookup.ts'
import { nameserversOf } from './nameservers.ts'
import { httpsNameserver } from './edge-source.ts'
import type { Source } from '../source.ts'

/**
 * Looks up DNS names and gives one member for each address (A, AAAA) or target (SRV). It queries the nameservers of
 * resolv.conf with the search list, or only `server`. It does not read /etc/hosts and does not cache. NXDOMAIN and a response without records are `complete` without members. If one query fails, the result is `partial`; if all fail, `look` throws.
 */
export const dnsSource: Source<DnsOptions> = {
  options: dnsOptionsSchema,
  look: (options, context) =>
    lookUp(options, context, async (given, { exchange, ...rest }) => {
      return exchange === undefined
        ? await httpsNameserver(given, rest)
        : await nameserversOf(given, { ...rest, exchange })
    }),
}
