// Runs unmodified Elixir releases with a controller that uses the unedited output of `rollcall init`. The tests check what the nodes themselves report.
import assert from 'node:assert/strict'
import { cp, mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { generateInitFiles } from '../../../cli/init/platform.ts'
import { CLI, startCli, temporaryDirectory } from '../../support/cli-process.ts'
import { blocks, readDocument } from '../../support/documents.ts'
import { createNetwork, type Host, missingNamespaces, withResolvConf } from '../../support/namespaces.ts'
import { missingReleases } from '../../support/otp.ts'
import { missingPrograms } from '../../support/programs.ts'
import { itInFullRun } from '../../support/suites.ts'
import { until } from '../../support/until.ts'
import { type NamedOptions, startNamed } from '../dns/named.ts'
import { startEpmd } from '../erlang/erlang.ts'
import { createControlPlane } from '../kubernetes/control-plane.ts'
import { createNamespace } from '../kubernetes/namespace.ts'
import { lendPort } from '../kubernetes/pod.ts'
import { buildRelease, ELIXIR_OTP, type RunningRelease } from './releases.ts'

const COOKIE = 'the-cookie-of-all-builds'

/** An application that prints its name and `Node.list()`, and again whenever that changes. */
const APP = `
  defmodule App do
    use Application

    def start(_type, _args) do
      spawn(fn -> :net_kernel.monitor_nodes(true); report() end)
      Supervisor.start_link([], strategy: :one_for_one)
    end

    defp report do
      IO.puts("@#{node()}: #{Enum.join(Enum.sort(Node.list()), " ")}")
      receive do: ({:nodedown, node} -> IO.puts("lost #{node}"); {:nodeup, _} -> :ok)
      report()
    end
  end`

/** Where a program runs. */
interface Machine {
  readonly host: Host
  readonly hostname: string
  /** The search list of its resolv.conf. */
  readonly search?: string
}

async function writeAll(directory: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(directory, path)), { recursive: true })
    await writeFile(join(directory, path), text)
  }
}

/** Runs `init` in a project and builds its release. Creates three hosts with an epmd each, and one for DNS and the controller. */
async function openSite(t: TestContext, { project = {}, place, family = 4, ...flags }) {
  const temporary = await temporaryDirectory()
  const directory = temporary.path
  await writeAll(directory, { 'mix.exs': 'def project, do: [app: :app]', ...project })
  const pack = async () => ({ tag: 'test', file: 'rollcall.tgz', bytes: Buffer.of() })
  const { files } = await generateInitFiles(place, { directory, env: {}, pack, ...flags })
  await writeAll(directory, files)
  const config = Object.keys(files).find((path) => path.endsWith('rollcall.yaml')) ?? assert.fail()

  const release = await buildRelease(APP, [], { envScript: project['rel/env.sh.eex'] })
  const network = createNetwork(4, family)
  t.after(() => Promise.all([release.remove(), temporary.remove()]).finally(() => network.remove()))
  const [own = assert.fail(), ...hosts] = network.hosts
  for (const { enter } of hosts) {
    const epmd = await startEpmd({ port: 4369, enter })
    t.after(() => epmd.stop())
  }
  let log = ''

  async function enter({ host, hostname, search = 'invalid' }: Machine): Promise<string[]> {
    const resolvConf = join(directory, `resolv.${hostname}`)
    await writeFile(resolvConf, `search ${search}\nnameserver ${own.address}\n`)
    const named = ['unshare', '--uts', 'sh', '-c', 'echo "$0" > /proc/sys/kernel/hostname && exec "$@"', hostname]
    return [...withResolvConf(host.enter, resolvConf), ...named]
  }

  return {
    directory,
    own,
    hosts,

    async serveDns(zones: NamedOptions['zones']): Promise<void> {
      const named = await startNamed({ zones, host: own, port: 53 })
      t.after(() => named.stop())
    },

    /** The release treats an empty variable as unset, so only `env` and the project name the node. */
    async startNode(machine: Machine, env: Record<string, string> = {}): Promise<RunningRelease> {
      const options = { node: '', cookie: COOKIE, env: { RELEASE_DISTRIBUTION: '', ...env } }
      return release.run({ ...options, enter: await enter(machine) })
    },

    /** `within` is a wrapper command that runs the controller. */
    async startController(hostname: string, env: Record<string, string>, within: readonly string[] = []) {
      const [first, ...rest] = [...(await enter({ host: own, hostname })), ...within, process.execPath, CLI]
      const { child } = startCli(['agent', '--config', config], { cwd: directory, env, program: [first, ...rest] })
      for (const output of [child.stdout, child.stderr]) output?.on('data', (chunk) => (log += chunk))
    },

    /** Waits until the nodes have these names, and each is connected to exactly the others in its cluster. */
    async reach(nodes: readonly RunningRelease[], clusters: readonly (readonly string[])[]): Promise<void> {
      const wanted = clusters
        .flatMap((names) => names.map((name) => `@${name}: ${names.filter((peer) => peer !== name).join(' ')}`))
        .toSorted()
      const reported = () => nodes.map(({ lines }) => lines.findLast((line) => line.startsWith('@')) ?? '').toSorted()
      await until(wanted.join('\n'), () => reported().join() === wanted.join(), {
        hint: () => [...nodes.flatMap(({ lines }) => lines), log].join('\n'),
      })
    },
  }
}

describe('the files that init generates connect unmodified releases', {
  skip: missingReleases([ELIXIR_OTP], 'elixir', 'named') || missingNamespaces(),
  timeout: 900_000,
}, () => {
  itInFullRun('with Fly.io node names, in one cluster per build during a rolling deploy', async (t) => {
    const script = blocks(await readDocument('docs/guides/fly.md'), 'sh').find((block) =>
      block.includes('RELEASE_NODE'),
    )
    const project = {
      'fly.toml': "app = 'shop'\n",
      'rel/env.sh.eex': script ?? assert.fail(),
    }
    const site = await openSite(t, { project, place: 'fly', family: 6 })
    await site.serveDns({ internal: site.hosts.map(({ address }) => `shop AAAA ${address}`) })
    const boot = (host: Host, build: string) =>
      site.startNode(
        { host, hostname: `machine${site.hosts.indexOf(host)}` },
        { FLY_APP_NAME: 'shop', FLY_IMAGE_REF: `shop:deployment-${build}`, FLY_PRIVATE_IP: host.address },
      )
    const namesOf = (hosts: readonly Host[], build: string) => hosts.map(({ address }) => `shop-${build}@${address}`)

    const old = await Promise.all(site.hosts.map((host) => boot(host, '01OLD')))
    await site.startController('rollcall', { RELEASE_COOKIE: COOKIE })
    await site.reach(old, [namesOf(site.hosts, '01OLD')])

    // Fly updates a machine in place: its address stays, so DNS never changes.
    const nodes = [...old]
    for (const [index, host] of site.hosts.entries()) {
      await nodes[index]?.kill()
      nodes[index] = await boot(host, '01NEW')
      const [updated, waiting] = [site.hosts.slice(0, index + 1), site.hosts.slice(index + 1)]
      await site.reach(nodes, [namesOf(updated, '01NEW'), namesOf(waiting, '01OLD')])
    }
    assert.doesNotMatch(old.flatMap(({ lines }) => lines).join('\n'), /01NEW/)
    assert.doesNotMatch(nodes.flatMap(({ lines }) => lines).join('\n'), /01OLD|^lost /m)
  })

  itInFullRun(
    'with StatefulSet hostnames',
    {
      skip: missingPrograms('kube-apiserver', 'openssl'),
    },
    async (t) => {
      const sources = ['kubernetes: { resource: pods, selector: app=app }']
      const site = await openSite(t, { place: 'kubernetes', namespace: 'mesh', sources })
      const certificates = await temporaryDirectory()
      const plane = await createControlPlane(certificates.path)
      t.after(async () => {
        await plane.kill()
        await certificates.remove()
      })
      await plane.start()
      await plane.call('POST', '/api/v1/nodes', { metadata: { name: 'worker' } })
      const space = await createNamespace(plane, 'mesh', certificates.path)
      await site.serveDns({
        'cluster.local': site.hosts.map(({ address }, index) => `app-${index}.app.mesh.svc A ${address}`),
      })
      const names = site.hosts.map((_host, index) => `app@app-${index}.app.mesh.svc.cluster.local`)
      const pods = await Promise.all(
        site.hosts.map(async (host, index) => {
          const hostname = `app-${index}`
          await space.pod(hostname, { ips: [host.address] })
          return await site.startNode(
            { host, hostname },
            { RELEASE_DISTRIBUTION: 'name', RELEASE_NODE: names[index] ?? '' },
          )
        }),
      )

      // The volumes of the controller's pod. The mounts disappear when the program exits.
      const run = join(site.directory, 'run')
      await writeAll(run, { 'secrets/erlang/cookie': COOKIE })
      await cp(space.inCluster.serviceAccount, join(run, 'secrets/kubernetes.io/serviceaccount'), { recursive: true })
      const mount = 'mount --bind "$0" /run && mount -t tmpfs none /dev/shm && exec "$@"'
      await lendPort(t, site.own, Number(new URL(plane.url).port))
      const env = { ...(space.inCluster.env as Record<string, string>), POD_NAME: 'rollcall-0' }
      await site.startController('rollcall-0', env, ['sh', '-c', mount, run])
      await site.reach(pods, [names])
    },
  )

  it('with the default short names, which the controller cannot resolve', async (t) => {
    const site = await openSite(t, { sources: ['dns: { query: app.example.test }'] })
    await site.serveDns({
      'example.test': site.hosts.flatMap(({ address }, index) => [`app A ${address}`, `box${index} A ${address}`]),
    })
    const nodes = await Promise.all(
      site.hosts.map((host, index) => site.startNode({ host, hostname: `box${index}`, search: 'example.test' })),
    )
    await site.startController('rollcall', { RELEASE_COOKIE: COOKIE })
    await site.reach(nodes, [['app@box0', 'app@box1', 'app@box2']])
  })
})
