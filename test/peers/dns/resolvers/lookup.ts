// Looks up each case with rollcall's `dns` source, and prints one observation a line: lookup.ts FILE…, one resolv.conf for each case.
import { readFile } from 'node:fs/promises'
import { dnsSource } from '../../../../sources/dns/source.ts'
import { exchange } from '../../../../runtime/dns/exchange.ts'
import { parseResolvConf, systemResolver } from '../../../../runtime/dns/resolv-conf.ts'
import { observe } from '../../../../sources/source.ts'
import { cases } from './cases.ts'

const files = process.argv.slice(2)

for (const [index, { query, family = 4 }] of cases.entries()) {
  const observation = await observe(dnsSource, dnsSource.options.parse({ query }), {
    source: 'dns',
    self: family === 4 ? 'app@10.77.0.1' : 'app@fd00::9',
    signal: new AbortController().signal,
    now: Date.now,
    log: console,
    fetch,
    exchange,
    resolvConf: async () => systemResolver(parseResolvConf(await readFile(files[index] ?? '', 'utf8'))),
  })
  console.log(JSON.stringify(observation))
}
