import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, it, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { missingNamespaces } from '../../support/namespaces.ts'
import { missingPrograms } from '../../support/programs.ts'
import { directoryWith } from '../set-up.ts'
import { namingScript, pathWith, withHostname, withInterfaces, workerNotes } from './machines.ts'
import { GLEAM, PHOENIX, REBAR } from './projects.ts'

interface Machine {
  readonly links: readonly string[]
  readonly hosts?: string
  readonly setup?: string
  readonly env?: readonly string[]
  readonly vmArgs?: string
}

interface Situation extends Machine {
  readonly address: string
  readonly warns?: boolean
  readonly addsFlag?: boolean
}

const SLIM = { sh: 'dash', awk: 'awk', grep: 'grep', sed: 'sed', head: 'head', uname: 'uname', hostname: 'hostname' }
const SERVER = { ...SLIM, sh: 'bash', ip: 'ip' }
const BUSYBOX = Object.fromEntries(Object.keys(SERVER).map((name) => [name, 'busybox']))
const SYSTEMS = { 'dash without ip': SLIM, 'bash with iproute2': SERVER, BusyBox: BUSYBOX }

const IPV6 = '-proto_dist inet6_tcp'
const DUAL = ['eth0 10.0.0.5/24 fd00::5/64 2001:db8::5/64']
const DOCKER = ['docker0 172.17.0.1/16 fd12::1/64', 'br-0123456789ab 192.168.16.1/20']
const SITUATIONS: Record<string, Situation> = {
  'a hostname that maps to loopback, and no default route': { links: ['eth0 10.0.0.5/24'], address: '10.0.0.5' },
  'Docker bridges': { links: [...DOCKER, 'eth0 192.168.1.1/24'], address: '192.168.1.1' },
  'a bridge as its uplink': { links: ['br-ex 10.0.0.5/24'], address: '10.0.0.5' },
  "a container's address": { links: ['eth0 172.17.0.2/16'], hosts: '172.17.0.2 web', address: '172.17.0.2' },
  'its hostname on the second network': {
    links: ['eth0 10.0.0.5/24', 'eth1 10.0.1.5/24'],
    hosts: '10.0.1.5 web.test web',
    address: '10.0.1.5',
  },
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
  'a public address and Docker': { links: [...DOCKER, 'eth0 203.0.113.5/24'], address: '203.0.113.5', warns: true },
  'dual stack': { links: DUAL, vmArgs: `# ${IPV6}`, address: '10.0.0.5' },
  'dual stack and the IPv6 flag in a variable': { links: DUAL, env: [`ERL_FLAGS=${IPV6}`], address: 'fd00::5' },
  'dual stack and the IPv6 flag in vm.args': { links: DUAL, vmArgs: IPV6, address: 'fd00::5' },
  'only IPv6, and Docker': { links: [...DOCKER, 'eth0 fd00::1/64'], address: 'fd00::1', addsFlag: true },
  'only public IPv6 and link-local IPv4': {
    links: ['eth0 169.254.172.2/22', 'eth1 2001:db8::5/64'],
    address: '2001:db8::5',
    warns: true,
    addsFlag: true,
  },
  'only IPv6, but TLS over IPv4': {
    links: ['eth0 fd00::5/64'],
    vmArgs: '-proto_dist inet_tls',
    address: '127.0.0.1',
    warns: true,
  },
  'only IPv4, but the IPv6 flag': { links: ['eth0 10.0.0.5/24'], vmArgs: IPV6, address: '::1', warns: true },
  'no network': { links: [], address: '127.0.0.1', warns: true },
}

async function run(t: TestContext, script: string, machine: Machine, programs: Record<string, string> = SLIM) {
  const { links, hosts, setup, env = [], vmArgs } = machine
  const release = await directoryWith(t, vmArgs === undefined ? {} : { 'vm.args': vmArgs })
  const variables = [`PATH=${await pathWith(t, programs)}`, `REL_VSN_DIR=${release}`, ...env]
  const strict = programs.sh === 'dash' ? ['-eu'] : ['-euo', 'pipefail']
  const [first, ...enter] = [...withInterfaces(links, setup), ...(await withHostname(t, hosts))]
  return await promisify(execFile)(first, [...enter, 'env', '-i', ...variables, 'sh', ...strict, '-c', script])
}

describe('the lines that init prints name the node', {
  skip: missingNamespaces() || missingPrograms('busybox'),
}, () => {
  for (const [title, situation] of Object.entries(SITUATIONS)) {
    it(`on a machine with ${title}`, async (t) => {
      const { address, warns, addsFlag } = situation
      const script = `${namingScript(await workerNotes(t, PHOENIX))}echo "\${RELEASE_NODE##*@}\${ERL_AFLAGS:-}"`
      for (const [system, programs] of Object.entries(SYSTEMS)) {
        const { stdout, stderr } = await run(t, script, situation, programs)
        assert.deepEqual({ [system]: stdout.trim() }, { [system]: addsFlag ? `${address} ${IPV6}` : address })
        assert.match(stderr, warns ? /^rollcall: no private address found.*\n$/ : /^$/)
      }
    })
  }

  it('after its stable IPv6 address, not a temporary one', async (t) => {
    const script = `${namingScript(await workerNotes(t, PHOENIX))}echo $node_ip`
    const setup = 'echo 2 > /proc/sys/net/ipv6/conf/eth0/use_tempaddr; ip addr add fd00::5/64 dev eth0 nodad mngtmpaddr'
    for (const programs of [SERVER, BUSYBOX]) {
      assert.equal((await run(t, script, { links: ['eth0'], setup }, programs)).stdout, 'fd00::5\n')
    }
  })

  it('of a rebar3 release, in the family that its vm.args.src asks for', async (t) => {
    const script = namingScript(await workerNotes(t, { ...REBAR, 'config/vm.args.src': IPV6 }))
    const { stdout } = await run(t, `${script}sh -c 'echo $NODE_IP $ERL_AFLAGS'`, { links: DUAL })
    assert.equal(stdout, 'fd00::5\n')
  })

  it('of a Gleam app', async (t) => {
    const script = namingScript(await workerNotes(t, GLEAM))
    const { stdout } = await run(t, `${script}echo $ERL_FLAGS`, { links: DUAL, env: ['RELEASE_COOKIE=c'] })
    assert.equal(stdout, '-name shop@10.0.0.5 -setcookie c\n')
  })
})
