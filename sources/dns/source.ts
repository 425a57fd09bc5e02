import { type DnsOptions, dnsOptionsSchema } from '../../core/sources/dns.ts'
import { lookUp } from './lookup.ts'
import { nameserversOf } from './nameservers.ts'
import { httpsNameserver } from './edge-source.ts'
import type { Source } from '../source.ts'

/**
 * Looks up DNS names and gives one member for each address (A, AAAA) or target (SRV). It queries the nameservers of
 * resolv.conf with the search list, or only `server`. It does not read /etc/hosts and does not cache. NXDOMAIN and an
 * answer without records are `complete` without members. If one query fails, the answer is `partial`; if all fail, `look` throws.
 */
export const dnsSource: Source<DnsOptions> = {
  options: dnsOptionsSchema,
  look: (options, context) =>
    lookUp(options, context, async (asked, { exchange, ...rest }) => {
      return exchange === undefined
        ? await httpsNameserver(asked, rest)
        : await nameserversOf(asked, { ...rest, exchange })
    }),
}
