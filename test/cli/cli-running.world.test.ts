import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { sendCommand } from '../../agent/server/control-client.ts'
import { freePort } from '../support/free-ports.ts'
import { until } from '../support/until.ts'
import { type Running, runCli, startCli } from '../support/cli-process.ts'
import { directoryWith } from './set-up.ts'

// Each line of a file is a connected node.
const MESH = `distribution:
  exec: { connect: [sh, -c, 'echo "$1" >> links', sh, "{node}"], disconnect: ["true"], list: [sh, -c, "cat links || true"] }`
const TOPOLOGIES = 'topologies: { web: { sources: [{ static: { nodes: [a@h, b@h] } }] } }'

const listen = `127.0.0.1:${await freePort()}`
const FILES = {
  'rollcall.yaml': `node: a@h\n${MESH}\n${TOPOLOGIES}\nagent: { listen: "${listen}", control: control.sock }`,
  'other-user.yaml': `node: a@h\n${TOPOLOGIES}\nagent: { listen: "${listen}", control: ./none.sock }`,
}
const cwd = await directoryWith({ after }, FILES)
const agent = startCli(['agent'], { cwd })
before(() => agent.says(/"type":"formed"/))

function run(...args: string[]) {
  return runCli(args, { cwd })
}

describe('rollcall status', () => {
  it('prints the peers, the sources and the recent events of the running agent', async () => {
    const { code, stdout, stderr } = await run('status')
    assert.deepEqual([code, stderr], [0, ''])
    assert.match(
      stdout,
      /^Node a@h .*: ready, 1 of 1 peer connected\n\nweb {2}formed, .*\n {2}static {2}2 members, complete, \d+ s ago\n/,
    )
    assert.match(stdout, /\npeers\n {2}connected {2}b@h\n/)
    assert.match(stdout, / ago +nodeup {2}b@h: .+\n/)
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
})

describe('rollcall events', () => {
  /** Starts a reader. It gets only the events after it has connected, so keep pausing the agent until it sees one. */
  async function startReader(pattern: RegExp, ...more: string[]): Promise<Running> {
    const reader = startCli(['events', ...more], { cwd })
    const seen: unknown[] = []
    void reader.says(pattern).then((found) => seen.push(found))
    await until(`the reader to print ${pattern}`, async () => {
      for (const command of ['pause', 'resume'] as const) await sendCommand(join(cwd, 'control.sock'), command)
      return seen.length > 0
    })
    return reader
  }

  it('prints each event until Ctrl-C, which is the exit code 130', async () => {
    const reader = await startReader(/^\d{4}-\S+Z {2}paused {2}\w/m)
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
