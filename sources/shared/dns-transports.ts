import type { SourceContext } from '../source.ts'

/** DNS over UDP and TCP, with the nameservers of this machine. The code is loaded on first use, and a bundle for a browser may contain it. */
export const dnsTransports: Required<Pick<SourceContext, 'exchange' | 'resolvConf'>> = {
  exchange: async (...given) => await (await import('../../runtime/dns/exchange.ts')).exchange(...given),
  resolvConf: async () => await (await import('../../runtime/dns/exchange.ts')).resolvConf(),
}

/** Whether this host has sockets and nameservers of its own. Edge runtimes that imitate the modules of Node.js have no resolv.conf. */
export function hasSystemDns(): boolean {
  const fs = globalThis.process?.getBuiltinModule?.('node:fs')
  if (fs === undefined) return false
  try {
    return process.platform === 'win32' || fs.existsSync('/etc/resolv.conf')
  } catch {
    // Deno throws if the program may not read the file, and then no lookup could use it.
    return false
  }
}
