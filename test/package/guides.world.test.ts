import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, copyFile, mkdir, mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { serveAws } from '../support/aws-server.ts'
import { openCluster } from '../support/cluster.ts'
import { blocks, sectionOf } from '../support/documents.ts'
import { PATIENT_S } from '../peers/erlang/boot/boot-lab.ts'
import { lendPort } from '../peers/kubernetes/pod.ts'
import { startNamed } from '../peers/dns/named.ts'
import { nodesIn, untilFullMesh } from '../support/full-mesh.ts'
import { type Host, missingNamespaces, withResolvConf } from '../support/namespaces.ts'
import { missingPrograms } from '../support/programs.ts'
import { itInFullRun } from '../support/suites.ts'
import { HANG_MS, until } from '../support/until.ts'
import { itFollowsCronGuide } from './cron-guide.ts'
import { installPackage, run } from './installed.ts'
import { describeOtherHosts } from './other-hosts.ts'

const bin = dirname(process.execPath)
const installed = await installPackage(bin)
const { directory, root, missing, remove } = installed
after(remove)
const PATH = [join(directory, 'node_modules/.bin'), bin, process.env['PATH']].join(':')
const COOKIE = 'RELEASE_COOKIE=of-the-guides'
const JOINED_AT_BOOT = "rpc 'IO.inspect(:persistent_term.get(:rollcall_joined_at_boot, false))'"

const guide = (path: string) => readFile(join(root, path), 'utf8')
const lineOf = (text: string, pattern: RegExp) => pattern.exec(text)?.[1] ?? assert.fail(`expected ${pattern}`)

/** Creates an Elixir project with the lines for rel/env.sh.eex of a `page` and these `vmArgs`, and builds its release into the directory `app`. */
async function buildRelease(name: string, page?: string, vmArgs = ''): Promise<string> {
  const cwd = await mkdtemp(join(directory, 'project-'))
  const mix = (...args: string[]) => run(['env', 'MIX_ENV=prod', `MIX_HOME=${cwd}`, 'mix', ...args], { cwd, bin })
  await mix('new', '.', '--app', name)
  await mix('release.init')
  if (page !== undefined) {
    const lines = blocks(page, 'sh').filter((block) => /export RELEASE_NODE|ROLLCALL_CONTROLLER/.test(block))
    const naming = page.includes('node-names.md)')
      ? blocks(await guide('docs/guides/node-names.md'), 'eex').slice(1)
      : []
    await copyFile(join(root, 'clients/erlang/rollcall/priv/node-name.sh'), join(cwd, 'rel/node-name.sh'))
    await appendFile(join(cwd, 'rel/env.sh.eex'), [...naming, ...lines].join(''))
  }
  await appendFile(join(cwd, 'rel/vm.args.eex'), vmArgs)
  await mix('release', '--path', 'app')
  return cwd
}

/** Three machines that DNS lists as `<name>.internal`, and a fourth one for the controller, `<name>-rollcall.mesh.internal`. Each has its own host name. */
async function startMachines(t: TestContext, { cwd, name, family }: { cwd: string; name: string; family: 4 | 6 }) {
  const { network, epmd } = await openCluster(t, { hosts: 4, family })
  const [own = assert.fail(), ...hosts] = network.hosts
  const type = family === 4 ? 'A' : 'AAAA'
  const records = [
    `${name}-rollcall.mesh ${type} ${own.address}`,
    `rollcall ${type} ${own.address}`,
    ...hosts.map(({ address }) => `${name} ${type} ${address}`),
    ...network.hosts.map(({ address }, index) => `machine${index} ${type} ${address}`),
  ]
  const named = await startNamed({ zones: { internal: records }, host: own, port: 53 })
  t.after(() => named.stop())
  await writeFile(join(cwd, 'resolv.conf'), `search internal\nnameserver ${own.address}\n`)
  await Promise.all([2, 3, 4].map(epmd))

  function on(host: Host, line: string): string[] {
    const script = `hostname machine${network.hosts.indexOf(host)} && exec env ${COOKIE} ${line}`
    const enter = withResolvConf(host.enter, join(cwd, 'resolv.conf'))
    return [`PATH=${PATH}`, `HOME=${cwd}`, `TMPDIR=${cwd}`, ...enter, 'unshare', '--uts', 'sh', '-c', script]
  }

  function start(host: Host, line: string): void {
    const child = spawn('env', on(host, line), { cwd, stdio: 'ignore' })
    const exited = once(child, 'exit')
    t.after(async () => {
      child.kill('SIGKILL')
      await exited
    })
  }

  const ask = (host: Host, line: string) => run(['env', ...on(host, line)], { cwd, bin })

  /** Waits until each node lists the other two. Only their hosts are known: the guides choose the names. */
  function untilConnected(listPeers: (host: Host) => string): Promise<void> {
    const observe = (host: Host) => ({
      node: host.address,
      peers: async () => nodesIn(await ask(host, listPeers(host))).map((node) => node.split('@')[1]),
    })
    return untilFullMesh(hosts.map(observe), HANG_MS)
  }

  return { own, hosts, start, ask, untilConnected }
}

describe('Elixir releases form a cluster by following', {
  skip: missing || missingPrograms('elixir', 'named', 'curl') || missingNamespaces(),
}, () => {
  itInFullRun('docs/guides/fly.md, in a network with only IPv6', async (t) => {
    const page = sectionOf(await guide('docs/guides/fly.md'), 'With a controller')
    const cwd = await buildRelease('shop', page)
    await writeFile(join(cwd, 'fly.toml'), "app = 'shop'\nprimary_region = 'ams'\n")
    const printed = await run(
      ['env', `PATH=${PATH}`, 'sh', '-c', lineOf(page, /node_modules\/\.bin\/(rollcall init.*)/)],
      { cwd, bin },
    )
    const deploys = blocks(page, 'sh').find((block) => block.includes('fly deploy'))
    // The output ends with a heading, and below it exactly the guide's commands.
    assert.ok(printed.replaceAll(/^ +/gm, '').endsWith(`:\n${deploys}`), printed)

    const { own, hosts, start, untilConnected } = await startMachines(t, { cwd, name: 'shop', family: 6 })
    const fly = ({ address }: Host) => `FLY_APP_NAME=shop FLY_IMAGE_REF=shop:deployment-01J8 FLY_PRIVATE_IP=${address}`
    for (const host of hosts) start(host, `${fly(host)} app/bin/shop start`)
    // Fly runs the image's command, in a directory with the config.
    const dockerfile = await readFile(join(cwd, 'rollcall/Dockerfile'), 'utf8')
    const config = lineOf(dockerfile, /^COPY .* (\S+\.yaml) /m)
    start(own, `rollcall --config rollcall/${config} ${lineOf(dockerfile, /^CMD \["(.*)"\]/m)}`)
    await untilConnected((host) => `${fly(host)} .${lineOf(page, /^ *fly ssh console .* -C "(.*)"/m)}`)
  })

  itInFullRun('examples/ecs.md, with a controller that they call at boot', async (t) => {
    const page = await guide('examples/ecs.md')
    const cwd = await buildRelease('shop', page, `${blocks(page, 'text')[0]}-kernel net_setuptime ${PATIENT_S}\n`)
    await writeFile(join(cwd, 'rollcall.yaml'), blocks(page, 'yaml')[0] ?? '')
    const { own, hosts, start, ask, untilConnected } = await startMachines(t, { cwd, name: 'shop', family: 4 })
    const Instances = hosts.map(({ address }) => ({ InstanceId: address, Attributes: { AWS_INSTANCE_IPV4: address } }))
    const cloudMap = await serveAws(t, () => ({ body: JSON.stringify({ Instances, InstancesRevision: 1 }) }))
    await lendPort(t, own, Number(new URL(cloudMap.url).port))
    const aws = `AWS_REGION=eu-central-1 AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b AWS_ENDPOINT_URL=${cloudMap.url}`
    start(own, `${aws} ${JSON.parse(lineOf(page, /^ *CMD (.*)/m)).join(' ')}`)
    await until('the boot listener', async () => /name boot/.test(await ask(own, 'epmd -names')))

    const controller = lineOf(page, /`(ROLLCALL_CONTROLLER=\S+)`/)
    for (const host of hosts) start(host, `${controller} app/bin/shop start`)
    await untilConnected(() => "app/bin/shop rpc 'IO.inspect(Node.list())'")
    for (const host of hosts) assert.notEqual(await ask(host, `app/bin/shop ${JOINED_AT_BOOT}`), 'false\n')
    assert.partialDeepStrictEqual(cloudMap.calls[0]?.input, { NamespaceName: 'mesh.internal', ServiceName: 'shop' })
  })

  it('docs/guides/controller.md, with its systemd unit and a node that joins at boot', async (t) => {
    const page = await guide('docs/guides/controller.md')
    const cwd = await buildRelease('app', page, `-kernel net_setuptime ${PATIENT_S}\n`)
    const [config = ''] = blocks(page, 'yaml')
    const unit = await readFile(join(root, 'infra/systemd/controller.service'), 'utf8')
    await writeFile(join(cwd, 'rollcall.yaml'), config)

    const { own, hosts, start, ask, untilConnected } = await startMachines(t, { cwd, name: 'app', family: 4 })
    const [late, ...early] = hosts
    const startApp = `${lineOf(page, /`(ROLLCALL_CONTROLLER=\S+)`/)} app/bin/app start`
    for (const host of early) start(host, startApp)
    const listPeers = "app/bin/app rpc 'IO.inspect(Node.list())'"
    for (const host of early)
      await until('a node without connections', async () => (await ask(host, listPeers)) === '[]\n')
    assert.match(await ask(own, lineOf(page, /^node_modules\/\.bin\/(rollcall plan)/m)), /connect +app@10\.77\.0\.4/)

    for (const path of ['etc/rollcall', `var/lib/${lineOf(unit, /^StateDirectory=(.*)/m)}`]) {
      await mkdir(join(cwd, path), { recursive: true, mode: 0o700 })
    }
    const state = lineOf(page, /Add `(agent: \{ state: .*?)`/).replace('/var', `${cwd}/var`)
    await writeFile(join(cwd, 'etc/rollcall/rollcall.yaml'), `${config}${state}\n`)
    start(own, lineOf(unit, /^ExecStart=(.*)/m).replace('/etc', 'etc'))
    await until('the first connection', async () => (await ask(early[0], listPeers)) !== '[]\n')
    await until('the boot listener', async () => /name boot/.test(await ask(own, 'epmd -names')))
    start(late, startApp)
    await untilConnected(() => listPeers)
    assert.notEqual(await ask(late, `app/bin/app ${JOINED_AT_BOOT}`), 'false\n')
    await ask(own, lineOf(page, /^node_modules\/\.bin\/(rollcall doctor)/m))
  })

  itInFullRun('docs/guides/scheduled.md, with a job on each machine and a function that queries DNS', async (t) => {
    const page = await guide('docs/guides/scheduled.md')
    const cwd = await buildRelease('app')
    const { own, hosts, start, ask, untilConnected } = await startMachines(t, { cwd, name: 'app', family: 4 })
    const init = lineOf(page, /^ *(rollcall init worker.*)/m).replace('worker', 'serve')
    const token = lineOf(await ask(own, init.replace('example.com', 'internal')), /(ROLLCALL_TOKEN=\S+)/)
    const url = `http://${own.address}:8787`
    start(own, `rollcall --config rollcall-serve/rollcall.yaml serve --host ${own.address}`)
    await ask(own, `curl -fsS --retry 120 --retry-delay 1 --retry-connrefused ${url}/healthz`)
    await writeFile(join(cwd, 'rollcall.yaml'), blocks(page, 'yaml')[0].replace(/https:[^,]+/, url))

    const named = ({ address }: Host) => `RELEASE_DISTRIBUTION=name RELEASE_NODE=app@${address}`
    const listPeers = (host: Host) => `${named(host)} app/bin/app rpc 'IO.inspect(Node.list())'`
    for (const host of hosts) start(host, `${named(host)} app/bin/app start`)
    for (const host of hosts) await until('a lone node', async () => (await ask(host, listPeers(host))) === '[]\n')

    const job = lineOf(blocks(page, 'crontab')[0], /^(?:\* ){5}(.*)/m).replace('/etc/rollcall/', '')
    for (const host of hosts) {
      const ownJob = job.replace('$HOME/', `${host.address}-`)
      assert.equal(await ask(host, `${named(host)} ${token} ${ownJob} 2>&1`), '')
    }
    await untilConnected(listPeers)
  })

  itInFullRun('docs/guides/scheduled.md, with one cron job for default releases', async (t) => {
    const page = await guide('docs/guides/scheduled.md')
    const cwd = await buildRelease('app')
    const config = blocks(sectionOf(page, 'One job for all nodes'), 'yaml')[0].replaceAll('vm', 'machine')
    await writeFile(join(cwd, 'rollcall.yaml'), config)
    const { hosts, start, ask } = await startMachines(t, { cwd, name: 'app', family: 4 })
    for (const host of hosts) start(host, 'app/bin/app start')
    const countPeers = (host: Host) => ask(host, "app/bin/app rpc 'IO.inspect(length(Node.list()))'")
    for (const host of hosts) await until('a node without connections', async () => (await countPeers(host)) === '0\n')

    const job = lineOf(blocks(page, 'crontab')[0], /^(?:\* ){5}(.*)/m).replace('/etc/rollcall/', '')
    assert.equal(await ask(hosts[0], `${job} 2>&1`), '')
    for (const host of hosts) assert.equal(await countPeers(host), '2\n')
  })
})

itFollowsCronGuide(installed)
describeOtherHosts(installed)
