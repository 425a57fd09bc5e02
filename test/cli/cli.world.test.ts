import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { isAbsolute, join } from 'node:path'
import { after, describe, it, test, before } from 'node:test'
import { parse } from 'yaml'
import { parseFunctionConfig } from '../../core/config/function-config.ts'
import { VERSION } from '../../runtime/version.ts'
import { runCli, startCli, type Running } from '../support/cli-process.ts'
import { freePort } from '../support/free-ports.ts'
import { sendCommand } from '../../agent/server/control-client.ts'
import { until } from '../support/until.ts'
import { directoryWith, serveDnsCode } from './set-up.ts'

// Each line of a file is a connected node.
const MESH = `distribution:
  exec: { connect: [sh, -c, 'echo "$1" >> links', sh, "{node}"], disconnect: [sh, -c, 'echo "$1" >> cuts', sh, "{node}"], list: [sh, -c, "cat links || true"] }`

const FILES = {
  'rollcall.yaml': await readFile(new URL('../../rollcall.yaml', import.meta.url), 'utf8'),
  'several.yaml': `node: a@h
topologies:
  web:
    sources:
      - static: { nodes: [a@h, b@h, { node: c@h, status: leaving }] }
      - static: { name: more, nodes: [d@h] }
      - dns: { query: web.test., basename: a, server: "udp://127.0.0.1:1" }
  jobs: { sources: [none] }`,
  'mesh.yaml': `node: a@h\n${MESH}\ntopologies: { web: { sources: [{ static: { nodes: [a@h, b@h, c@h] } }] } }`,
  'lonely.yaml': `node: a@h\n${MESH}\ntopologies: { web: { sources: [none], policy: { minPeers: 9 } } }`,
  'patient.yaml': `node: a@h
topologies: { web: { sources: [{ static: { nodes: [a@h, b@h] } }], policy: { dialTimeout: 10m } } }`,
}
const cwd = await directoryWith({ after }, FILES)

/** Writes a config whose only source asks this DNS server. Returns the arguments that select it. */
async function configAsking(server: string): Promise<string[]> {
  const dns = `{ query: gone.test, basename: a, server: "${server}" }`
  await writeFile(join(cwd, 'dns.yaml'), `auth: local\nnode: a@h\ntopologies: { web: { sources: [{ dns: ${dns} }] } }`)
  return ['--config', 'dns.yaml']
}

function run(...args: string[]) {
  return runCli(args, { cwd })
}

describe('rollcall init', () => {
  it('writes a config and prints the next command, and overwrites no file', async (t) => {
    const own = await directoryWith(t)
    const ERL_EPMD_PORT = String(await freePort())
    const start = (args: string[], env = {}) => runCli(args, { cwd: own, env: { ERL_EPMD_PORT, ...env } })
    const first = await start(['init', 'local'], { npm_command: 'exec' })
    assert.match(first.stdout, /^wrote rollcall\.yaml\n[^]*\nnext:\n {2}rollcall agent\n$/)
    const written = await readFile(join(own, 'rollcall.yaml'), 'utf8')
    const second = await start(['init', 'local'])
    assert.match(second.stderr, /^rollcall\.yaml already exists\..*rollcall init/)
    assert.deepEqual([first.code, second.code], [0, 2])
    assert.equal(await readFile(join(own, 'rollcall.yaml'), 'utf8'), written)
    const other = await start(['init', 'local', '--config', 'other.yaml'])
    assert.match(other.stdout, /^wrote other\.yaml\n[^]*\nnext:\n {2}rollcall --config other\.yaml agent\n$/)
    const unwritable = await start(['init', 'local', '--config', 'rollcall.yaml/below.yaml'])
    assert.match(unwritable.stderr, /^Cannot write rollcall\.yaml\/below\.yaml \(E\w+\)/)
  })
})

describe('rollcall look', () => {
  it('prints one JSON document with an observation for each source, in order, and returns 1 if one failed', async () => {
    const { code, stdout } = await run('look', 'web', '--json', '--config', 'several.yaml')
    const { observations, ...rest } = JSON.parse(stdout)
    assert.deepEqual(rest, { topology: 'web' })
    const [first, second, third] = observations
    assert.equal(observations.map(({ source }) => source).join(), 'static,more,dns')
    assert.deepEqual(first.members.at(-1), { node: 'c@h', status: 'leaving' })
    assert.deepEqual(second.members, [{ node: 'd@h', status: 'up' }])
    assert.equal(third.outcome, 'failed')
    assert.equal(third.error.code, 'dns_unreachable')
    assert.equal(code, 1)
  })

  it('needs no topology name if there is only one, and prints the members as text', async () => {
    const { code, stdout, stderr } = await run('look')
    assert.equal(stdout, 'static  complete, 3 members\n  app@10.0.0.1\n  app@10.0.0.2\n  app@10.0.0.3\n')
    assert.deepEqual({ code, stderr }, { code: 0, stderr: '' })
  })

  it('returns 3 if all sources respond and none lists a node, and prints the reason of each', async (t) => {
    const config = await configAsking(await serveDnsCode(t, 3))
    const { code, stdout } = await run('look', ...config)
    const [first, ...others] = stdout.split('\n')
    assert.match(first ?? '', /^dns {2}complete, 0 members: NXDOMAIN for A gone\.test from udp:\/\/127\.0\.0\.1:\d+$/)
    assert.deepEqual({ code, others }, { code: 3, others: [''] })
    const plan = await run('plan', ...config)
    assert.ok(plan.stdout.includes(`\n  ${first}\n`), plan.stdout)
    assert.equal(plan.stdout.match(/NXDOMAIN/g)?.length, 1, plan.stdout)
  })

  it('reads rollcall.yml or rollcall.json if there is no rollcall.yaml', async (t) => {
    const listing = (node: string) =>
      `{ "topologies": { "web": { "sources": [{ "static": { "nodes": ["${node}"] } }] } } }`
    const own = await directoryWith(t, { 'rollcall.json': listing('json@h') })
    assert.match((await runCli(['look'], { cwd: own })).stdout, /json@h/)
    await writeFile(join(own, 'rollcall.yml'), listing('yml@h'))
    assert.match((await runCli(['look'], { cwd: own })).stdout, /yml@h/)
  })

  it('says that a topology has no sources', async () => {
    const { code, stdout } = await run('look', 'jobs', '--config', 'several.yaml')
    assert.deepEqual({ code, stdout }, { code: 0, stdout: 'jobs has no sources\n' })
  })

  it('prints the log on stderr, however long it is', async () => {
    const { stdout } = await run('look', '--json', '--debug')
    assert.equal(JSON.parse(stdout).observations.length, 1)
  })
})

describe('rollcall plan', () => {
  it('prints what it would do, why, and which connections it assumed', async () => {
    const { code, stdout } = await run('plan')
    assert.match(stdout, /^app@10\.0\.0\.1, assuming no connections/)
    assert.match(
      stdout,
      /^web {2}not formed, 0 of 2 peers connected; missing: app@10\.0\.0\.2, app@10\.0\.0\.3\n {2}static {2}complete, 3 members$/m,
    )
    assert.match(stdout, /^connect {5}app@10\.0\.0\.2 {2}.*not connected yet/m)
    assert.equal(code, 0)
  })

  it('prints the plan as one JSON document', async () => {
    const { stdout } = await run('plan', '--json', '--connected', 'app@10.0.0.2,other@h')
    const { connect, disconnect, topologies } = JSON.parse(stdout)
    assert.deepEqual(connect, [{ node: 'app@10.0.0.3', attempt: 1, reason: 'new' }])
    assert.deepEqual(disconnect, [])
    assert.equal(topologies.web.formed, true)
  })

  it('continues with the plan in the state file, and only the owner may read this file', async () => {
    const plan = (...more: string[]) => run('plan', '--state', 'plan.json', '--config', 'patient.yaml', ...more)
    await plan()
    const { mode } = await stat(join(cwd, 'plan.json'))
    assert.equal(mode & 0o777, 0o600)
    const { stdout } = await plan()
    assert.match(stdout, /^hold {8}b@h {2}.*\d+ s/m)
    assert.doesNotMatch(stdout, /^connect/m)
    const { hold } = JSON.parse((await plan('--json')).stdout)
    assert.equal(hold[0].reason, 'dialling')
  })

  it('returns 1 if a source failed, and plans with the others', async () => {
    const { code, stdout } = await run('plan', 'web', '--config', 'several.yaml')
    assert.match(stdout, /^ {2}dns {2}failed, dns_unreachable: /m)
    assert.match(stdout, /^connect {5}b@h /m)
    assert.equal(code, 1)
  })
})

describe('rollcall once', () => {
  it('dials the listed nodes, writes the state and returns 0 if the cluster is formed', async () => {
    const { code, stderr } = await run('once', '--config', 'mesh.yaml', '--state', 'once.json')
    assert.equal(code, 0, stderr)
    const links = await readFile(join(cwd, 'links'), 'utf8')
    assert.deepEqual(links.trim().split('\n').sort(), ['b@h', 'c@h'])
    const state = JSON.parse(await readFile(join(cwd, 'once.json'), 'utf8'))
    assert.equal(state.self, 'a@h')
  })

  it('does not dial connected nodes', async () => {
    const before = await readFile(join(cwd, 'links'), 'utf8')
    assert.equal((await run('once', '--config', 'mesh.yaml', '--state', 'once.json')).code, 0)
    assert.equal(await readFile(join(cwd, 'links'), 'utf8'), before)
  })

  it('returns 1 if the cluster is not formed', async () => {
    const { code, stderr } = await run('once', '--config', 'lonely.yaml')
    assert.match(stderr, /^[^{].*\bweb\b.*\b0 of 0\b.*\b9\b/m)
    assert.equal(code, 1)
  })
})

describe('rollcall leave', () => {
  it('disconnects each node with the exec distribution', async () => {
    assert.equal((await run('leave', '--config', 'mesh.yaml')).code, 0)
    const cuts = await readFile(join(cwd, 'cuts'), 'utf8')
    assert.deepEqual(cuts.trim().split('\n').sort(), ['b@h', 'c@h'])
  })
})

describe('rollcall agent', () => {
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    it(`logs its version, node, config file and sources once at the start, and returns 0 on ${signal}`, async () => {
      const { child, ended, says } = startCli(['agent', '--config', 'mesh.yaml', '--debug'], { cwd })
      await says(/member_listed/)
      child.kill(signal)
      const { code, stdout, stderr } = await ended
      assert.deepEqual({ code, stdout }, { code: 0, stdout: '' })
      const lines = stderr.split('\n').filter((line) => line.includes('"agent starting"'))
      assert.equal(lines.length, 1)
      const { version, node, config, topologies } = JSON.parse(lines[0] ?? '')
      assert.deepEqual(
        { version, node, topologies },
        { version: VERSION, node: 'a@h', topologies: { web: ['static'] } },
      )
      assert.ok(isAbsolute(config) && config.endsWith('mesh.yaml'), config)
    })
  }
})

describe('beside a running agent', () => {
  const RUNNING = ['--config', 'running.yaml']
  let agent: Running
  before(async () => {
    const listen = `127.0.0.1:${await freePort()}`
    const base = `node: a@h\n${MESH}\ntopologies: { web: { sources: [{ static: { nodes: [a@h, b@h] } }] } }\n`
    await writeFile(join(cwd, 'running.yaml'), `${base}agent: { listen: "${listen}", control: control.sock }`)
    await writeFile(join(cwd, 'other-user.yaml'), `${base}agent: { listen: "${listen}", control: ./none.sock }`)
    await rm(join(cwd, 'links'), { force: true })
    agent = startCli(['agent', ...RUNNING], { cwd })
    await agent.says(/"type":"formed"/)
  })

  it('status prints the peers, the sources and the recent events of the running agent', async () => {
    const { code, stdout, stderr } = await run('status', ...RUNNING)
    assert.deepEqual([code, stderr], [0, ''])
    assert.match(
      stdout,
      /^Node a@h .*: ready, 1 of 1 peer connected\n\nweb {2}formed, .*\n {2}static {2}2 members, complete, \d+ s ago\n/,
    )
    assert.match(stdout, /\npeers\n {2}connected {2}b@h\n/)
    assert.match(stdout, / ago +nodeup {2}b@h: .+\n/)
  })

  it('status prints the same as JSON, also from agent.listen if there is no control socket', async () => {
    const [bySocket, byPort] = await Promise.all([
      run('status', '--json', ...RUNNING),
      run('status', '--json', '--config', 'other-user.yaml'),
    ])
    const [{ peers }, other] = [JSON.parse(bySocket.stdout), JSON.parse(byPort.stdout)]
    assert.deepEqual(peers, [{ node: 'b@h', state: 'connected' }])
    assert.deepEqual(other.peers, peers)
  })

  /** Starts a reader. It gets only the events after it has connected, so keep pausing the agent until it sees one. */
  async function startReader(pattern: RegExp, ...more: string[]): Promise<Running> {
    const reader = startCli(['events', ...RUNNING, ...more], { cwd })
    const seen: unknown[] = []
    void reader.says(pattern).then((found) => seen.push(found))
    await until(`the reader to print ${pattern}`, async () => {
      for (const command of ['pause', 'resume'] as const) await sendCommand(join(cwd, 'control.sock'), command)
      return seen.length > 0
    })
    return reader
  }

  it('events prints each event until Ctrl-C, which is the exit code 130', async () => {
    const reader = await startReader(/^\d{4}-\S+Z {2}paused {2}\w/m)
    reader.child.kill('SIGINT')
    assert.equal((await reader.ended).code, 130)
  })

  it('events prints a line of JSON for each, and ends with 0 when the agent stops', async () => {
    const reader = await startReader(/^\{"at":\d+,"type":"paused",.*\}$/m, '--json')
    agent.child.kill('SIGTERM')
    const { code, stderr } = await reader.ended
    assert.deepEqual([code, stderr], [0, ''])
  })
})

describe('rollcall serve', () => {
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    it(`serves the sample, prints requests to try, and returns 0 on ${signal}`, async () => {
      const { child, ended, says } = startCli(['serve', '--port', '0'], { cwd })
      const [, url = ''] = await says(/^ {2}curl (http:\S+\/v1\/topologies\/web\/members)$/m)
      const response = (await (await fetch(url)).json()) as { members: unknown[] }
      assert.equal(response.members.length, 3)
      child.kill(signal)
      const { code, stderr } = await ended
      assert.equal(code, 0, stderr)
    })
  }

  it('exits with 130 at a second signal, whatever is still running', async (t) => {
    const silent = createSocket('udp4').bind(0, '127.0.0.1')
    t.after(() => silent.close())
    await once(silent, 'listening')
    const config = await configAsking(`udp://127.0.0.1:${silent.address().port}`)
    const { child, ended, says } = startCli(['serve', '--port', '0', ...config], { cwd })
    const [, url = ''] = await says(/^ {2}curl (http:\S+\/v1\/topologies\/web\/members)$/m)
    const asked = once(silent, 'message')
    const response = fetch(url).then(
      () => 'responded',
      () => 'cut off',
    )
    await asked
    child.kill('SIGINT')
    await says(/a second signal/)
    child.kill('SIGINT')
    assert.equal((await ended).code, 130)
    assert.equal(await response, 'cut off')
  })

  it('says which port is in use, and returns 1', async () => {
    const first = startCli(['serve', '--port', '0'], { cwd })
    const [, port = ''] = await first.says(/listens on http:\/\/127\.0\.0\.1:(\d+)/)
    const { code, stderr } = await run('serve', '--port', port)
    first.child.kill()
    await first.ended
    assert.match(stderr, new RegExp(`^(?=.*127.0.0.1)(?=.*EADDRINUSE).*\\b${port}\\b`, 'm'))
    assert.equal(code, 1)
  })
})

describe('a custom source', () => {
  it('is queried from any directory, is not served, and gives exit code 2 if it is missing', async () => {
    const lists = `export default {
      look: async (_options, { source, now }) =>
        ({ source, at: now(), outcome: 'complete', members: [{ node: 'a@h', status: 'up' }, { node: 'b@h', status: 'up' }] }),
    }`
    const [config, own] = [join(cwd, 'own.yaml'), join(cwd, 'own.ts')]
    await writeFile(config, 'auth: local\nnode: a@h\ntopologies: { web: { sources: [{ ./own.ts: {} }] } }\n')
    await writeFile(own, lists)
    const runOwn = (command: string) => runCli(['--config', config, command], { cwd: tmpdir() })
    const [looked, planned, served] = await Promise.all([runOwn('look'), runOwn('plan'), runOwn('serve')])
    assert.deepEqual([looked.code, looked.stdout.split('\n')[0]], [0, './own.ts  complete, 2 members'])
    assert.match(planned.stdout, /connect +b@h/)
    assert.match(served.stderr, /\.\/own\.ts.*support/)
    assert.equal(served.code, 2)
    await rm(own)
    const { code, stderr } = await runOwn('look')
    assert.deepEqual([code, stderr.trim().split('\n').length], [2, 1])
  })
})

describe('rollcall schema and rollcall token', () => {
  it('print the schema as one JSON document, in a directory without a config', async () => {
    const { code, stdout } = await run('schema', '--config', 'none.yaml')
    assert.equal(JSON.parse(stdout).$schema, 'https://json-schema.org/draft/2020-12/schema')
    assert.equal(code, 0)
  })

  it('print a new token of 32 bytes each time, with its hash', async () => {
    const made = await Promise.all([run('token', '--json'), run('token', '--json')])
    const [first, second] = made.map(({ stdout }) => JSON.parse(stdout))
    assert.equal(Buffer.from(first.token, 'base64url').length, 32)
    assert.equal(first.sha256, createHash('sha256').update(first.token).digest('hex'))
    assert.notEqual(first.token, second.token)
  })

  it('print the whole entry of the token, which a function accepts', async () => {
    const options = ['--name', 'ci', '--topology', 'web,jobs', '--verbs', 'read,register', '--nodes', 'app@*']
    const [chosen, simple] = await Promise.all([run('token', ...options), run('token')])
    for (const [{ stdout }, expected] of [
      [chosen, { name: 'ci', topologies: ['web', 'jobs'], verbs: ['read', 'register'], nodes: 'app@*' }],
      [simple, { name: 'agents', topologies: '*', verbs: ['read', 'plan'], nodes: '*' }],
    ] as const) {
      const [, sha256] = /^token {3}\S{43}\nsha256 {2}([0-9a-f]{64})\n/.exec(stdout) ?? assert.fail(stdout)
      const [text = ''] = /^auth:\n.*$/m.exec(stdout) ?? []
      const raw = { topologies: { web: { sources: [] } }, ...(parse(text) as object) }
      assert.deepEqual(parseFunctionConfig(raw, { file: '', env: {} }).auth, [{ sha256, ...expected }])
    }
  })
})

test('a signal that arrives while a command starts ends it: the process would otherwise run forever', async () => {
  const module = new URL('../../cli/terminal/own-process.ts', import.meta.url).href
  // The signal comes before the command waits for it, and Node reports it afterwards.
  const program = `
    import { endAtSignal, untilSignal } from ${JSON.stringify(module)}
    setInterval(() => {}, 1_000)
    endAtSignal()
    process.kill(process.pid, 'SIGTERM')
    await untilSignal({ info() {} })
    process.exit(7)`
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: 'inherit',
    timeout: 10_000,
    killSignal: 'SIGKILL',
  })
  assert.deepEqual(await once(child, 'exit'), [7, null])
})
