import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { chmod, mkdir, writeFile } from 'node:fs/promises'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { runCli, startCli } from '../../support/cli-process.ts'
import { directoryWith } from '../set-up.ts'

// This file would exist if the command had disconnected the node itself.
const BY_ITSELF = '{ exec: { connect: [touch, dialled], disconnect: [touch, dialled], list: [touch, dialled] } }'

const cwd = await directoryWith({ after })

describe('rollcall leave beside an agent', () => {
  /** Runs `leave` against a socket that sends `response`, in place of an agent. `request` is the request it got. */
  async function leaveBy(response: string, { config = mesh('control: control.sock'), args = ['leave'] } = {}) {
    let request = ''
    const server = createServer((socket: Socket) => {
      socket.setEncoding('latin1').on('data', (text) => {
        request += text
        if (request.endsWith('\r\n\r\n')) socket.end(response)
      })
    }).listen(join(cwd, 'control.sock'))
    await once(server, 'listening')
    await writeFile(join(cwd, 'rollcall.yaml'), config)
    const ended = await runCli(args, { cwd, env: { HERE: cwd } })
    server.close()
    return { ...ended, request }
  }

  function mesh(agent: string): string {
    return `node: a@h\ndistribution: ${BY_ITSELF}\ntopologies: { web: { sources: [none] } }\nagent: { ${agent} }\n`
  }

  const left = 'HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n\r\n{}'

  it('lets that agent leave', async () => {
    const { code, stdout, stderr, request } = await leaveBy(left)
    assert.equal(request, 'POST /v1/leave HTTP/1.0\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n')
    assert.deepEqual({ code, stdout, stderr }, { code: 0, stdout: '', stderr: '' })
  })

  it('finds the agent with a JSON config, a variable, beside the state, and with any order of the arguments', async () => {
    const asJson = JSON.stringify({ agent: { state: `${cwd}/state.json` } })
    assert.equal((await leaveBy(left, { config: asJson })).code, 0)
    const config = mesh('control: "${HERE}/control.sock"')
    assert.equal((await leaveBy(left, { config, args: ['--debug', '--config=rollcall.yaml', 'leave'] })).code, 0)
  })

  it('says why the agent could not leave, and returns 1', async () => {
    const { code, stderr } = await leaveBy('HTTP/1.1 503 Service Unavailable\r\n\r\n{"code":"timeout"}')
    assert.match(stderr, /^.*503.*\{"code":"timeout"\}.*\n$/)
    assert.equal(code, 1)
  })

  it('refuses if an agent runs without a control socket, because it would connect the node again', async () => {
    const old = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
    await once(old, 'listening')
    const listen = `127.0.0.1:${old.address().port}`
    for (const agent of [`listen: "${listen}"`, `listen: "${listen}", control: gone.sock`]) {
      await writeFile(join(cwd, 'rollcall.yaml'), mesh(agent))
      const { code, stderr } = await runCli(['leave'], { cwd })
      assert.match(stderr, /has no control socket at .*\.sock.*set agent\.control/)
      assert.equal(code, 1)
    }
    old.close()
    assert.ok(!existsSync(join(cwd, 'dialled')))
  })

  it('says if another program listens there, and returns 1', async () => {
    for (const [response, cause] of [
      ['', /\b(end|ended|closed)\b/],
      ['220 mail\r\n', /HTTP/],
    ] as const) {
      const { code, stderr } = await leaveBy(response)
      assert.match(stderr, /^.*control\.sock.*\n$/)
      assert.match(stderr, cause)
      assert.equal(code, 1)
    }
  })

  for (const [title, agentConfig] of [
    ['beside its state', 'state: state.json'],
    ['with the default socket', ''],
  ] as const) {
    it(`makes a real agent leave, and that agent keeps running: ${title}`, async () => {
      await writeFile(join(cwd, 'real.yaml'), mesh(agentConfig).replaceAll('dialled', 'asked'))
      const run = (...args: string[]) => runCli([...args, '--config', 'real.yaml'], { cwd })
      const agent = startCli(['agent', '--config', 'real.yaml'], { cwd })
      await agent.says(/"type":"formed"/)
      assert.equal((await run('pause')).code, 0)
      await agent.says(/"type":"paused"/)
      assert.match((await run('discover')).stderr, /paused.*rollcall resume/)
      assert.equal((await run('resume')).code, 0)
      assert.deepEqual(JSON.parse((await run('discover', '--json')).stdout), { connected: [], errors: [] })
      const second = await run('agent')
      assert.deepEqual([second.code, /other agent.*agent\.control/.test(second.stderr)], [1, true])
      assert.equal((await run('leave')).code, 0)
      await agent.says(/"type":"left"/)
      assert.equal(agent.child.exitCode, null)
      agent.child.kill()
      assert.equal((await agent.ended).code, 0)
      assert.match((await run('pause')).stderr, /no agent is listening on .*\.sock/)
    })
  }

  it('does not use a directory for the socket that others could write to', async () => {
    await writeFile(join(cwd, 'real.yaml'), mesh(''))
    const shared = join(cwd, 'shared')
    await mkdir(join(shared, `rollcall-${process.getuid?.()}`), { recursive: true })
    await chmod(join(shared, `rollcall-${process.getuid?.()}`), 0o777)
    const agent = startCli(['agent', '--config', 'real.yaml'], { cwd, env: { TMPDIR: shared } })
    await agent.says(/"type":"control_failed".*set agent\.control/)
    agent.child.kill()
    assert.equal((await agent.ended).code, 0)
  })
})
