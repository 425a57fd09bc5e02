import { execFileSync, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory } from './cli-process.ts'
import type { Host, Network } from './namespaces.ts'
import { until } from './until.ts'

/** A test's context, or anything else that runs cleanups when it ends. */
export interface Lifetime {
  after(cleanUp: () => unknown): void
}

/**
 * Delays each packet to and from a host by `ms`, until the test ends. Many kernels have no `tc netem`, so the packets
 * pass through `vde_switch` and `wirefilter`. `lose` and `split` keep working for that host.
 */
export async function addLatency(t: Lifetime, network: Network, host: Host, ms: number): Promise<void> {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const socket = join(directory.path, 'switch')
  const [program = '', ...enter] = network.enterBridge
  const ip = (command: string) => execFileSync(program, [...enter, 'ip', ...command.split(' ')], { encoding: 'utf8' })
  function start(...args: string[]): void {
    const child = spawn(program, [...enter, ...args], { stdio: ['pipe', 'ignore', 'ignore'] })
    t.after(() => void child.kill('SIGKILL'))
  }

  const cable = `veth${network.hosts.indexOf(host) + 1}`
  ip(`link set ${cable} down`)
  ip(`link set ${cable} name ${cable}host`)
  ip(`link add ${cable}bridge up type bridge`)
  ip(`link set ${cable}host master ${cable}bridge up`)
  for (const [tap, bridge] of [
    [`${cable}tap`, `${cable}bridge`],
    [cable, 'br0'],
  ]) {
    ip(`tuntap add ${tap} mode tap`)
    ip(`link set ${tap} master ${bridge} up`)
  }
  start('vde_switch', '--hub', '--tap', `${cable}tap`, '--sock', socket)
  await until('the switch', () => existsSync(join(socket, 'ctl')))
  start('wirefilter', '-v', `${socket}:tap://${cable}`, '-d', String(ms))
  await until('the delayed cable', () => [cable, `${cable}tap`].every((tap) => /state UP/.test(ip(`link show ${tap}`))))
}
