import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { sendCommand } from '../../agent/server/control-client.ts'
import { freePort } from '../support/free-ports.ts'
import { until } from '../support/until.ts'
import { type Running, runCli, startCli, temporaryFolder } from '../support/cli-process.ts'

// Each line of a file is a connected node.
const MESH = `distribution:
  exec: { connect: [sh, -c, 'echo "$1" >> links', sh, "{node}"], disconnect: ["true"], list: [sh, -c, "cat links || true"] }`

let folder: Awaited<ReturnType<typeof temporaryFolder>>
let agent: Running

before(async () => {
  const topologies = 'topologies: { web: { sources: [{ static: { nodes: [a@h, b@h] } }] } }'
  const listen = `127.0.0.1:${await freePort()}`
  folder = await temporaryFolder({
    'rollcall.yaml': `node: a@h\n${MESH}\n${topologies}\nagent: { listen: "${listen}", control: control.sock }`,
    'other-user.yaml': `node: a@h\n${topologies}\nagent: { listen: "${listen}", control: ./none.sock }`,
    'stopped.yaml': `node: a@h\n${topologies}\nagent: { control: ./none.sock }`,
  })
  agent = startCli(['agent'], { cwd: folder.path })
  await agent.says(/"type":"formed"/)
})
after(() => folder.remove())

function run(...args: string[]) {
  return runCli(args, { cwd: folder.path })
}

describe('rollcall status', () => {
  it('prints the peers, the sources and the last events of the running agent', async () => {
    const { code, stdout, stderr } = await run('status')
    assert.deepEqual([code, stderr], [0, ''])
    assert.match(
      stdout,
      /^Node a@h .*: ready, 1 of 1 peer connected\n\nweb {2}formed, .*\n {2}static {2}2 members, complete, \d+ s ago\n/,
    )
    assert.match(stdout, /\npeers\n {2}connected {2}b@h\n/)
    assert.match(stdout, / ago +nodeup {2}b@h: linked\n/)
  })

  it('prints the same as JSON, also from agent.listen if there is no control socket', async () => {
    const [bySocket, byPort] = await Promise.all([
      run('status', '--json'),
      run('status', '--json', '--config', 'other-user.yaml'),
    ])
    const [{ peers }, other] = [JSON.parse(bySocket.stdout), JSON.parse(byPort.stdout)]
    assert.deepEqual(peers, [{ node: 'b@h', state: 'connected' }])
    assert.deepEqual(other.peers, peers)
  })

  it('says where it looked for an agent if none runs', async () => {
    const { code, stderr } = await run('status', '--config', 'stopped.yaml')
    assert.equal(code, 1)
    assert.match(
      stderr,
      /expected a running agent, got ENOENT from \.\/none\.sock: start rollcall agent with this config/,
    )
  })
})

describe('rollcall events', () => {
  /** Starts a reader. It gets the events from the moment on at which it is connected, so pause the agent until it has seen that. */
  async function startReader(pattern: RegExp, ...more: string[]): Promise<Running> {
    const reader = startCli(['events', ...more], { cwd: folder.path })
    const seen: unknown[] = []
    void reader.says(pattern).then((found) => seen.push(found))
    await until(`the reader to print ${pattern}`, async () => {
      for (const order of ['pause', 'resume'] as const) await sendCommand(join(folder.path, 'control.sock'), order)
      return seen.length > 0
    })
    return reader
  }

  it('prints each event until Ctrl-C, which is the exit code 130', async () => {
    const reader = await startReader(/^\d{4}-\S+Z {2}paused {2}the agent/m)
    reader.child.kill('SIGINT')
    assert.equal((await reader.ended).code, 130)
  })

  it('prints a line of JSON for each, and ends with 0 when the agent stops', async () => {
    const reader = await startReader(/^\{"at":\d+,"type":"paused",.*\}$/m, '--json')
    agent.child.kill('SIGTERM')
    const { code, stderr } = await reader.ended
    assert.deepEqual([code, stderr], [0, ''])
  })
})
