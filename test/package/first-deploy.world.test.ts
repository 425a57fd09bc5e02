// From an empty directory and the tarball to three connected Elixir releases, with only the commands and lines that
// `init` prints. moto, Lambda's runtime client and workerd stand in for the commands that need a cloud account.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, describe, it } from 'node:test'
import { EC2 } from '@aws-sdk/client-ec2'
import { ServiceDiscovery } from '@aws-sdk/client-servicediscovery'
import { createTable, CREDENTIALS } from '../peers/aws/dynamodb-table.ts'
import { missingLambda } from '../peers/aws/lambda.ts'
import { startMoto } from '../peers/aws/moto.ts'
import { startDnsdist, startNamed } from '../peers/dns/named.ts'
import { lendPort } from '../peers/kubernetes/pod.ts'
import { openCluster } from '../support/cluster.ts'
import { localRegistry, readDocument } from '../support/documents.ts'
import { nodesIn, untilFullMesh } from '../support/full-mesh.ts'
import { missingNamespaces } from '../support/namespaces.ts'
import { linesBelow } from '../support/printed-steps.ts'
import { missingPrograms } from '../support/programs.ts'
import { itInFullRun } from '../support/suites.ts'
import { HANG_MS, until } from '../support/until.ts'
import { startFunctionUrl, startWorker, synth } from './function-hosts.ts'
import { installPackage, installProject, run } from './installed.ts'

Object.assign(process.env, CREDENTIALS, { AWS_EC2_METADATA_DISABLED: 'true', AWS_ENDPOINT_URL: 'http://127.0.0.1:1' })
Object.assign(process.env, { npm_config_prefer_offline: 'true', npm_config_audit: 'false' })

// AWS reserves the first addresses of a subnet.
const HOSTS = [4, 5, 6]
const ADDRESSES = HOSTS.map((host) => `10.77.0.${host}`)
const NODES = ADDRESSES.map((address) => `shop@${address}`)
const NEEDS_ACCOUNT = /^npx (cdk|wrangler) /
const LOCAL_CONFIG = await localRegistry()

const bin = dirname(process.execPath)
const installed = await installPackage(bin)
after(installed.remove)

/** Runs `init` and its next commands, up to the deployment. */
async function init(host, { source, config }) {
  const cwd = await mkdtemp(join(installed.directory, '../project-'))
  if (config !== undefined) await writeFile(join(cwd, 'rollcall.yaml'), config)
  const args = ['init', host, '--app', 'shop', ...[source ?? []].flat().flatMap((each) => ['--source', each])]
  const printed = await run(['npx', '--yes', '--package', installed.tarball, 'rollcall', ...args], { cwd, bin })
  const commands = linesBelow(printed, 'Deploy the function')
  const [check] = linesBelow(printed, 'Check the cluster')
  assert.ok(2 + commands.length <= 6, printed)
  const directory = join(cwd, `rollcall-${host}`)
  // This leaves little to do for the printed `npm install`. project-story.world.test.ts runs it from nothing.
  await installProject({ cwd: directory, bin })
  await run(['sh', '-ec', commands.filter((line) => !NEEDS_ACCOUNT.test(line)).join('\n')], { cwd, bin })
  return { cwd, directory, printed, check }
}

/** Makes a new Mix project with the printed lines, and builds its release. */
async function buildRelease({ cwd, printed }) {
  const mix = (...args) => run(['env', 'MIX_ENV=prod', `MIX_HOME=${cwd}`, 'mix', ...args], { cwd, bin })
  async function insert(path, comment, heading) {
    const text = await readFile(join(cwd, path), 'utf8')
    await writeFile(join(cwd, path), text.replace(comment, linesBelow(printed, heading).join('\n')))
  }
  await mix('new', '.', '--app', 'shop', '--sup')
  await mix('release.init')
  await insert('mix.exs', /# \{:dep_from_hexpm.*/, 'In mix.exs')
  await insert('lib/shop/application.ex', /# \{Shop.Worker.*/, 'In application.ex')
  await appendFile(join(cwd, 'rel/env.sh.eex'), linesBelow(printed, 'In rel/env.sh.eex').join('\n'))
  await mix('release', '--path', 'app')
}

/** Starts a release on each of three hosts. Each must list the other two, and then the printed check must agree. */
async function assertNodesConnect(t, project, url) {
  const { cwd, directory, printed, check } = project
  await buildRelease(project)
  const variables = [`ROLLCALL_URL=${url}`, /ROLLCALL_TOKEN=\S+/.exec(printed)[0], 'RELEASE_COOKIE=of-this-test']
  const cluster = await openCluster(t, { hosts: HOSTS.at(-1) })
  const hosts = HOSTS.map(cluster.machine)
  await Promise.all(HOSTS.map(cluster.epmd))
  const on = ({ enter, address }, command) => {
    const script = `hostname ${address} && exec app/bin/shop ${command}`
    return [...variables, 'ERL_FLAGS=+S 1 +sbwt none', ...enter, 'unshare', '--uts', 'sh', '-c', script]
  }
  let log = ''
  for (const host of hosts) {
    await lendPort(t, host, Number(new URL(url).port))
    const child = spawn('env', on(host, 'start'), { cwd })
    const exited = once(child, 'exit')
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk))
    t.after(async () => {
      child.kill('SIGKILL')
      await exited
    })
  }
  const observe = (host) => ({
    node: `shop@${host.address}`,
    peers: async () => nodesIn(await run(['env', ...on(host, "rpc 'IO.inspect(Node.list())'")], { cwd, bin })),
    output: () => log,
  })
  await untilFullMesh(hosts.map(observe), HANG_MS)
  async function namesAll() {
    const output = await run(['env', ...variables, 'sh', '-c', check], { cwd: directory, bin })
    return NODES.every((node) => output.includes(node))
  }
  await until(`${check} to name all nodes`, namesAll, { intervalMs: 2_000, hint: () => log })
}

async function deployToLambda(t, input, prepareAccount) {
  const project = await init('lambda', input)
  const { code, variables } = await synth({ cwd: project.directory, bin }, 'shop-rollcall')
  const moto = await startMoto()
  t.after(() => moto.kill())
  await prepareAccount(moto.url)
  const table = variables.ROLLCALL_TABLE && { ROLLCALL_TABLE: 'leases' }
  const url = await startFunctionUrl(t, code, { ...variables, ...table, ...CREDENTIALS, AWS_ENDPOINT_URL: moto.url })
  // A function URL ends with a slash.
  await assertNodesConnect(t, project, `${url}/`)
}

async function deployToWorkers(t, input) {
  const project = await init('worker', input)
  await assertNodesConnect(t, project, await startWorker(t, project.directory))
}

/** The instance of the other app runs no node, so the check would fail if it were listed. */
async function launchInstances(endpoint) {
  const ec2 = new EC2({ endpoint })
  const { Vpc } = await ec2.createVpc({ CidrBlock: '10.77.0.0/16' })
  const { Subnet } = await ec2.createSubnet({ VpcId: Vpc.VpcId, CidrBlock: '10.77.0.0/24' })
  for (const [PrivateIpAddress, Value] of [...ADDRESSES.map((address) => [address, 'shop']), ['10.77.0.9', 'other']]) {
    await ec2.runInstances({
      ImageId: 'ami-12c6146b',
      MinCount: 1,
      MaxCount: 1,
      SubnetId: Subnet.SubnetId,
      PrivateIpAddress,
      TagSpecifications: [{ ResourceType: 'instance', Tags: [{ Key: 'app', Value }] }],
    })
  }
  ec2.destroy()
}

async function registerInstances(endpoint) {
  const cloudMap = new ServiceDiscovery({ endpoint })
  await cloudMap.createHttpNamespace({ Name: 'prod' })
  const { Namespaces } = await cloudMap.listNamespaces({})
  const { Service } = await cloudMap.createService({ Name: 'shop', NamespaceId: Namespaces[0].Id })
  for (const address of ADDRESSES) {
    const Attributes = { AWS_INSTANCE_IPV4: address }
    await cloudMap.registerInstance({ ServiceId: Service.Id, InstanceId: address, Attributes })
  }
  cloudMap.destroy()
}

describe('six commands and the printed lines connect three Elixir releases through a function', {
  skip:
    installed.missing ||
    missingLambda() ||
    missingPrograms('elixir', 'moto_server', 'named', 'dnsdist') ||
    missingNamespaces(),
}, () => {
  it('on Lambda, with EC2 tags', async (t) => {
    await deployToLambda(t, { source: 'ec2: { tags: { app: shop } }' }, launchInstances)
  })

  itInFullRun('on Lambda, with EC2 tags and a registry, as in the guide', async (t) => {
    const guide = await readDocument('docs/guides/function-deploy.md')
    const source = Array.from(/^npx .* init lambda .*/m.exec(guide)[0].matchAll(/--source ('.*?'|\S+)/g), ([, each]) =>
      each.replaceAll("'", ''),
    )
    await deployToLambda(t, { source }, (url) => Promise.all([launchInstances(url), createTable(url, 'leases')]))
  })

  itInFullRun('on Lambda, with Cloud Map', async (t) => {
    await deployToLambda(t, { source: 'cloudmap: { namespace: prod, service: shop }' }, registerInstances)
  })

  itInFullRun('on Lambda, with the registry of a local trial', async (t) => {
    await deployToLambda(t, { config: LOCAL_CONFIG }, (endpoint) => createTable(endpoint, 'leases'))
  })

  itInFullRun('on Workers, with DNS', async (t) => {
    const named = await startNamed({ zones: { test: ADDRESSES.map((address) => `shop A ${address}`) } })
    t.after(() => named.stop())
    const dnsdist = await startDnsdist({ backend: named })
    t.after(() => dnsdist.stop())
    await deployToWorkers(t, { source: `dns: { query: shop.test, server: "${dnsdist.url}" }` })
  })

  itInFullRun('on Workers, with the registry of a local trial', async (t) => {
    await deployToWorkers(t, { config: LOCAL_CONFIG })
  })
})
