import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, it, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { NAMING_SCRIPT } from '../../../cli/project/naming-script.ts'
import { missingNamespaces } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'
import { directoryWith } from '../set-up.ts'
import { CLIENT, namingScript, pathWith, withHostname, withInterfaces, workerNotes } from './machines.ts'
import { GLEAM, REBAR } from './projects.ts'

interface Machine {
  readonly links: readonly string[]
  readonly hosts?: string
  readonly setup?: string
  readonly env?: readonly string[]
  readonly vmArgs?: string
}

interface Situation extends Machine {
  readonly address: string
  /** What a start prints on stderr. */
  readonly warning?: RegExp
  readonly addsFlag?: boolean
}

const SLIM = { sh: 'dash', awk: 'awk', grep: 'grep', sed: 'sed', head: 'head', uname: 'uname', hostname: 'hostname' }
const SERVER = { ...SLIM, sh: 'bash', ip: 'ip' }
const BUSYBOX = Object.fromEntries(Object.keys(SERVER).map((name) => [name, 'busybox']))
const SYSTEMS = { 'dash without ip': SLIM, 'bash with iproute2': SERVER, BusyBox: BUSYBOX }

const IPV6 = '-proto_dist inet6_tcp'
const DUAL = ['eth0 10.0.0.5/24 fd00::5/64 2001:db8::5/64']
const DOCKER = ['docker0 172.17.0.1/16 fd12::1/64', 'br-0123456789ab 192.168.16.1/20']
const NOT_PRIVATE = /^rollcall: no private address found.* node_address\.\n$/
// A DigitalOcean droplet: no peer reaches the private address of eth0.
const DROPLET = { links: ['eth0 203.0.113.1/24 10.19.0.5/16', 'eth1 10.114.0.2/20'] }
const SITUATIONS: Record<string, Situation> = {
  'a hostname that maps to loopback, and no default route': { links: ['eth0 10.0.0.5/24'], address: '10.0.0.5' },
  'Docker bridges': { links: [...DOCKER, 'eth0 192.168.1.1/24'], address: '192.168.1.1' },
  'a bridge as its uplink': { links: ['br-ex 10.0.0.5/24'], address: '10.0.0.5' },
  "a container's address": { links: ['eth0 172.17.0.2/16'], hosts: '172.17.0.2 web', address: '172.17.0.2' },
  'its hostname on the second network': {
    links: ['eth0 10.0.0.5/24', 'eth1 10.0.1.5/24'],
    hosts: '10.0.1.5 web.test web',
    address: '10.0.1.5',
    warning: /^rollcall: several private addresses found\. The node name uses 10\.0\.1\.5, not 10\.0\.0\.5\. .*\n$/,
  },
  'two private networks': {
    ...DROPLET,
    address: '10.19.0.5',
    warning: /^.* uses 10\.19\.0\.5, not 10\.114\.0\.2\. To choose, set .* node_address\.\n$/,
  },
  'three public addresses': {
    links: ['eth0 203.0.113.5/24', 'eth1 198.51.100.5/24', 'eth2 192.0.2.5/24'],
    address: '203.0.113.5',
    warning: /^rollcall: no private address found.* 203\.0\.113\.5, not 198\.51\.100\.5 or 192\.0\.2\.5\. .*\n$/,
  },
  'one address on two interfaces': { links: ['eth0 10.0.0.5/24', 'eth1 10.0.0.5/32'], address: '10.0.0.5' },
  'an outdated /etc/hosts': { links: DUAL, hosts: '10.0.0.9 web', address: '10.0.0.5' },
  'a public default route and a private interface': {
    links: ['eth0 203.0.113.5/24', 'eth1 10.0.0.5/32'],
    setup: 'ip route add default via 203.0.113.1',
    hosts: '203.0.113.5 web',
    address: '10.0.0.5',
  },
  'an interface that is down': {
    links: ['eth0 10.0.0.5/24', 'eth1 10.0.1.5/24'],
    setup: 'ip link set eth0 down',
    address: '10.0.1.5',
  },
  'a shared address on lo': { links: DUAL, setup: 'ip addr add 10.9.9.9/32 dev lo', address: '10.0.0.5' },
  "Fargate's interfaces": { links: ['eth0 169.254.172.2/22', 'eth1 100.64.0.5/24'], address: '100.64.0.5' },
  'a public address and Docker': {
    links: [...DOCKER, 'eth0 203.0.113.5/24'],
    address: '203.0.113.5',
    warning: NOT_PRIVATE,
  },
  'dual stack': { links: DUAL, vmArgs: `# ${IPV6}`, address: '10.0.0.5' },
  'dual stack and the IPv6 flag in a variable': { links: DUAL, env: [`ERL_FLAGS=${IPV6}`], address: 'fd00::5' },
  'dual stack and the IPv6 flag in vm.args': { links: DUAL, vmArgs: IPV6, address: 'fd00::5' },
  'only IPv6, and Docker': { links: [...DOCKER, 'eth0 fd00::1/64'], address: 'fd00::1', addsFlag: true },
  'only public IPv6 and link-local IPv4': {
    links: ['eth0 169.254.172.2/22', 'eth1 2001:db8::5/64'],
    address: '2001:db8::5',
    warning: NOT_PRIVATE,
    addsFlag: true,
  },
  'only IPv6, but TLS over IPv4': {
    links: ['eth0 fd00::5/64'],
    vmArgs: '-proto_dist inet_tls',
    address: '127.0.0.1',
    warning: NOT_PRIVATE,
  },
  'only IPv4, but the IPv6 flag': { links: ['eth0 10.0.0.5/24'], vmArgs: IPV6, address: '::1', warning: NOT_PRIVATE },
  'no network': { links: [], address: '127.0.0.1', warning: NOT_PRIVATE },
}

async function run(t: TestContext, script: string, machine: Machine, programs: Record<string, string> = SLIM) {
  const { links, hosts, setup, env = [], vmArgs } = machine
  const release = await directoryWith(t, vmArgs === undefined ? {} : { 'vm.args': vmArgs })
  const variables = [`PATH=${await pathWith(t, programs)}`, `REL_VSN_DIR=${release}`, 'RELEASE_NAME=shop', ...env]
  const strict = programs.sh === 'dash' ? ['-eu'] : ['-euo', 'pipefail']
  const [first, ...enter] = [...withInterfaces(links, setup), ...(await withHostname(t, hosts))]
  return await promisify(execFile)(first, [...enter, 'env', '-i', ...variables, 'sh', ...strict, '-c', script])
}

describe('the naming script names the node', {
  skip: missingNamespaces() || missingPrograms('busybox'),
}, () => {
  for (const [title, situation] of Object.entries(SITUATIONS)) {
    it(`on a machine with ${title}`, async (t) => {
      const { address, warning = /^$/, addsFlag } = situation
      const script = `${NAMING_SCRIPT}echo "\${RELEASE_NODE#shop@}\${ERL_AFLAGS:-}"`
      for (const [system, programs] of Object.entries(SYSTEMS)) {
        const { stdout, stderr } = await run(t, script, situation, programs)
        assert.deepEqual({ [system]: stdout.trim() }, { [system]: addsFlag ? `${address} ${IPV6}` : address })
        assert.match(stderr, warning)
      }
    })
  }

  it('after its stable IPv6 address, not a temporary one', async (t) => {
    const script = `${NAMING_SCRIPT}echo $RELEASE_NODE`
    const setup = 'echo 2 > /proc/sys/net/ipv6/conf/eth0/use_tempaddr; ip addr add fd00::5/64 dev eth0 nodad mngtmpaddr'
    for (const programs of [SERVER, BUSYBOX]) {
      assert.equal((await run(t, script, { links: ['eth0'], setup }, programs)).stdout, 'shop@fd00::5\n')
    }
  })

  for (const [env, expected] of [
    [['RELEASE_NODE=own@10.114.0.2'], 'name own@10.114.0.2'],
    [['RELEASE_NODE=own@fd00::5'], `name own@fd00::5 ${IPV6}`],
    [['RELEASE_NODE=own@web'], 'sname own@web'],
    [['RELEASE_NODE=own@web', 'RELEASE_DISTRIBUTION=name'], 'name own@web'],
    [['RELEASE_NODE=own@web.test', 'RELEASE_DISTRIBUTION=none'], 'none own@web.test'],
    [['RELEASE_COMMAND=rpc', 'RELEASE_NODE=own', 'RELEASE_DISTRIBUTION=sname'], 'name shop@10.19.0.5'],
    [['node_address=10.114.0.2'], 'name shop@10.114.0.2'],
    [['node_address=fd00::5', 'node_basename=shop-41'], `name shop-41@fd00::5 ${IPV6}`],
    [['node_address=web'], 'sname shop@web'],
    [['RELEASE_NODE=own@web', 'node_basename=own', 'node_address=web'], 'sname own@web'],
    [['RELEASE_COMMAND=rpc', 'RELEASE_NODE=own@web', 'node_basename=shop-41'], 'sname own@web'],
    [['RELEASE_COMMAND=eval', 'RELEASE_DISTRIBUTION=none'], 'none shop@10.19.0.5'],
  ] as const) {
    it(`${expected}, without a warning, given ${env.join(' ')}`, async (t) => {
      const script = `${NAMING_SCRIPT}sh -c 'echo $RELEASE_DISTRIBUTION $RELEASE_NODE $ERL_AFLAGS'`
      for (const programs of Object.values(SYSTEMS)) {
        assert.deepEqual(await run(t, script, { ...DROPLET, env }, programs), { stdout: `${expected}\n`, stderr: '' })
      }
    })
  }

  for (const [variable, warning] of [
    [
      'node_basename=shop-41',
      /^rollcall: node_basename is shop-41, .* shop@10\.114\.0\.2\. .* node_address=10\.114\.0\.2\.\n$/,
    ],
    ['node_address=10.19.0.5', /^rollcall: node_address is 10\.19\.0\.5, .* shop@10\.114\.0\.2\. .*\n$/],
  ] as const) {
    it(`after RELEASE_NODE, with a warning that this overrides ${variable}`, async (t) => {
      const machine = { ...DROPLET, env: ['RELEASE_NODE=shop@10.114.0.2', variable] }
      for (const programs of Object.values(SYSTEMS)) {
        const { stdout, stderr } = await run(t, `${NAMING_SCRIPT}echo $RELEASE_NODE`, machine, programs)
        assert.equal(stdout, 'shop@10.114.0.2\n')
        assert.match(stderr, warning)
      }
    })
  }

  it('of a rebar3 release, in the family that its vm.args.src asks for', async (t) => {
    const lines = namingScript(await workerNotes(t, { ...REBAR, 'config/vm.args.src': IPV6 }))
    const release = await directoryWith(t, { 'lib/rollcall-1.2.3/priv/node-name.sh': NAMING_SCRIPT })
    const { stdout } = await run(t, `cd ${release}\n${lines}sh -c 'echo $RELEASE_NODE $ERL_AFLAGS'`, { links: DUAL })
    assert.equal(stdout, 'server@fd00::5\n')
  })

  it('of a Gleam app', async (t) => {
    const script = namingScript(await workerNotes(t, GLEAM)).replace('rollcall-worker/client', CLIENT)
    const { stdout } = await run(t, `${script}echo $ERL_FLAGS`, { links: DUAL, env: ['RELEASE_COOKIE=c'] })
    assert.equal(stdout, '-name shop@10.0.0.5 -setcookie c\n')
  })
})

it('shellcheck accepts the naming script', { skip: missingPrograms('shellcheck') }, async () => {
  await promisify(execFile)('shellcheck', [`${CLIENT}/priv/node-name.sh`])
})
