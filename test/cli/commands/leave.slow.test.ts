import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { chmod, mkdir, writeFile } from 'node:fs/promises'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { runCli, startCli, temporaryFolder } from '../../support/cli-process.ts'

// This file would exist if the command had disconnected the node itself.
const BY_ITSELF = '{ exec: { connect: [touch, dialled], disconnect: [touch, dialled], list: [touch, dialled] } }'

describe('rollcall leave beside an agent', () => {
  let folder: Awaited<ReturnType<typeof temporaryFolder>>
  before(async () => {
    folder = await temporaryFolder()
  })
  after(() => folder.remove())

  /** Runs `leave` against a socket that answers with `answer` instead of an agent. `asked` is the request it got. */
  async function leaveBy(answer: string, { config = mesh('control: control.sock'), args = ['leave'] } = {}) {
    let asked = ''
    const server = createServer((socket: Socket) => {
      socket.setEncoding('latin1').on('data', (text) => {
        asked += text
        if (asked.endsWith('\r\n\r\n')) socket.end(answer)
      })
    }).listen(join(folder.path, 'control.sock'))
    await once(server, 'listening')
    await writeFile(join(folder.path, 'rollcall.yaml'), config)
    const ended = await runCli(args, { cwd: folder.path, env: { HERE: folder.path } })
    server.close()
    return { ...ended, asked }
  }

  function mesh(agent: string): string {
    return `node: a@h\ndistribution: ${BY_ITSELF}\ntopologies: { web: { sources: [none] } }\nagent: { ${agent} }\n`
  }

  const left = 'HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n\r\n{}'

  it('lets that agent leave', async () => {
    const { code, stdout, stderr, asked } = await leaveBy(left)
    assert.equal(asked, 'POST /v1/leave HTTP/1.0\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n')
    assert.deepEqual({ code, stdout, stderr }, { code: 0, stdout: '', stderr: '' })
  })

  it('finds the agent with a JSON config, a variable, beside the state, and with any order of the arguments', async () => {
    const asJson = JSON.stringify({ agent: { state: `${folder.path}/state.json` } })
    assert.equal((await leaveBy(left, { config: asJson })).code, 0)
    const config = mesh('control: "${HERE}/control.sock"')
    assert.equal((await leaveBy(left, { config, args: ['--debug', '--config=rollcall.yaml', 'leave'] })).code, 0)
  })

  it('says why the agent could not leave, and returns 1', async () => {
    const { code, stderr } = await leaveBy('HTTP/1.1 503 Service Unavailable\r\n\r\n{"code":"timeout"}')
    assert.equal(stderr, `[leave] expected the agent to leave, got 503: {"code":"timeout"}\n`)
    assert.equal(code, 1)
  })

  it('refuses if an agent runs that takes no orders, because it would connect the node again', async () => {
    const old = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
    await once(old, 'listening')
    const address = old.address()
    const listen = `127.0.0.1:${typeof address === 'object' ? address?.port : 0}`
    for (const agent of [`listen: "${listen}"`, `listen: "${listen}", control: gone.sock`]) {
      await writeFile(join(folder.path, 'rollcall.yaml'), mesh(agent))
      const { code, stderr } = await runCli(['leave'], { cwd: folder.path })
      assert.match(stderr, /to take orders on .*\.sock, got no socket there: .* Restart it with this version/)
      assert.equal(code, 1)
    }
    old.close()
    assert.ok(!existsSync(join(folder.path, 'dialled')))
  })

  it('says if another program listens there, and returns 1', async () => {
    for (const [answer, got] of [
      ['', 'the end of the connection'],
      ['220 mail\r\n', 'no HTTP'],
    ] as const) {
      const { code, stderr } = await leaveBy(answer)
      const sentence = `expected the agent on control.sock to answer, got ${got}: is it rollcall's?`
      assert.equal(stderr, `[leave] ${sentence}\n`)
      assert.equal(code, 1)
    }
  })

  for (const [title, agentConfig] of [
    ['beside its state', 'state: state.json'],
    ['without a word in the config', ''],
  ] as const) {
    it(`takes the node of a real agent out of the mesh, and that agent continues: ${title}`, async () => {
      await writeFile(join(folder.path, 'real.yaml'), mesh(agentConfig).replaceAll('dialled', 'asked'))
      const order = (...args: string[]) => runCli([...args, '--config', 'real.yaml'], { cwd: folder.path })
      const agent = startCli(['agent', '--config', 'real.yaml'], { cwd: folder.path })
      await agent.says(/takes orders/)
      assert.equal((await order('pause')).code, 0)
      await agent.says(/"type":"paused"/)
      assert.match((await order('discover')).stderr, /got a paused one: run rollcall resume first/)
      assert.equal((await order('resume')).code, 0)
      assert.deepEqual(JSON.parse((await order('discover', '--json')).stdout), { connected: [], errors: [] })
      const second = await order('agent')
      assert.deepEqual([second.code, /expected no other agent for this node/.test(second.stderr)], [1, true])
      assert.equal((await order('leave')).code, 0)
      await agent.says(/"type":"left"/)
      assert.equal(agent.child.exitCode, null)
      agent.child.kill()
      assert.equal((await agent.ended).code, 0)
      assert.match((await order('pause')).stderr, /expected a running agent on .*\.sock, got none/)
    })
  }

  it('does not use a folder for the socket that others could write to', async () => {
    await writeFile(join(folder.path, 'real.yaml'), mesh(''))
    const shared = join(folder.path, 'shared')
    await mkdir(join(shared, `rollcall-${process.getuid?.()}`), { recursive: true })
    await chmod(join(shared, `rollcall-${process.getuid?.()}`), 0o777)
    const agent = startCli(['agent', '--config', 'real.yaml'], { cwd: folder.path, env: { TMPDIR: shared } })
    await agent.says(/"type":"control_failed".*set agent\.control/)
    agent.child.kill()
    assert.equal((await agent.ended).code, 0)
  })
})
