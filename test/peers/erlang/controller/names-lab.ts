// Real nodes on hosts of their own, and a real name server that lists only their addresses.
import { execFile } from 'node:child_process'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { createNetwork, missingNamespaces } from '../../../support/namespaces.ts'
import { defaultRelease as otp } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { startNamed } from '../../dns/named.ts'
import { EPMD_PORT } from '../boot/boot-lab.ts'
import { type Peer, type PeerOptions, startEpmd } from '../erlang.ts'
import { openControlledMesh } from './controller-mesh.ts'

/** The options of a test that uses the lab. */
export const LAB_TEST = {
  skip: missingPrograms('erl', 'named', 'nsupdate', 'nft', 'curl') || missingNamespaces(),
  timeout: 300_000,
}
const run = promisify(execFile)

/** Host 0 has the controller and the name server, which lists the hosts 1 to `count`. */
export async function openLab(t: TestContext, count: number) {
  const network = createNetwork(count + 1)
  const { hosts } = network
  const listed = hosts.slice(1)
  const directory = await temporaryDirectory()
  const epmds = await Promise.all(listed.map((host) => startEpmd({ port: EPMD_PORT, enter: host.enter })))
  const named = await startNamed({
    zones: { test: listed.map(({ address }) => `app A ${address}`) },
    host: hosts[0],
    port: 53,
  })
  const mesh = await openControlledMesh({ otp, epmd: { port: EPMD_PORT, pid: 0, stop: async () => undefined } })
  t.after(async () => {
    await mesh.end()
    await Promise.all([named, ...epmds].map((each) => each.stop()))
    await directory.remove()
    network.remove()
  })

  const configOf = ({
    basename = undefined as string | undefined,
    beam = {},
    agent = {},
    topology = {},
    sidecarOf = 0,
  } = {}) => ({
    name: sidecarOf === 0 ? 'remsh-rollcall@one' : `${basename}@${hosts[sidecarOf].address}`,
    enter: hosts[sidecarOf].enter,
    beam: sidecarOf === 0 ? beam : { mode: 'sidecar' },
    agent: { listen: '127.0.0.1:8788', ...agent },
    topology: { sources: [{ dns: { query: 'app.test', server: named.server, basename } }], ...topology },
  })
  const on = (number: number, command: string[]) => {
    const [program, ...args] = [...hosts[number].enter, ...command]
    return run(program, args)
  }

  return {
    network,
    hosts,
    named,
    /** Adds a host to the DNS name, or deletes it there. */
    list: (change: 'add' | 'delete', number: number) =>
      named.update(`update ${change} app.test 0 A ${hosts[number].address}`),
    directory: directory.path,
    on,
    untilFullMesh: (peers: readonly Peer[]) => mesh.untilFullMesh(peers),
    control: (given?: Parameters<typeof configOf>[0]) => mesh.control(configOf(given)),
    run: (args: string[], given?: Parameters<typeof configOf>[0]) => mesh.run(args, configOf(given)),
    /** Starts a node on a host. A name without `@` gets the host's address. */
    start(number: number, name: string, { flags = [], ...rest }: Partial<PeerOptions> = {}): Promise<Peer> {
      const { address, enter: own } = hosts[number]
      return mesh.start(name.includes('@') ? name : `${name}@${address}`, {
        enter: own,
        flags: ['+S', '1', ...flags],
        ...rest,
      })
    },
    /** The status and the body of a response of the agent on a host, by default the controller. */
    async get(path: string, host = 0): Promise<string> {
      const { stdout } = await on(host, ['curl', '-sSi', '--noproxy', '*', `http://127.0.0.1:8788${path}`])
      return stdout.replace(/^\S+ (\d+).*?\r\n\r\n/s, '$1 ')
    },
  }
}
