// A plugin shares the process of the command. These tests give it the habits of real libraries.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { runCli, startCli } from '../support/cli-process.ts'
import { directoryWith } from './set-up.ts'

const [SELF, PEER] = ['app@10.0.0.1', 'app@10.0.0.2']
const NODES = JSON.stringify([SELF, PEER])

/** A directory with a plugin, and a second topology whose source reads the file `nodes`. */
async function projectWith(t: TestContext, plugin: string): Promise<string> {
  const config = {
    node: SELF,
    distribution: { exec: { list: ['echo', PEER], connect: ['false'], disconnect: ['true'] } },
    topologies: {
      web: { interval: '100ms', sources: [{ './hosts.mjs': { token: 'a-token-of-the-plugin' } }] },
      other: { interval: '100ms', sources: [{ exec: { command: ['cat', 'nodes'] } }] },
    },
  }
  return await directoryWith(t, { 'hosts.mjs': plugin, nodes: SELF, 'rollcall.json': config })
}

describe('a plugin that keeps a timer, and prints to stdout', { timeout: 300_000 }, () => {
  const plugin = `setInterval(() => console.log('tick'), 10)
    console.log('loaded')
    export default { look: () => (process.stdout.write('asking\\n'), ${NODES}) }`

  for (const command of [['look', 'web'], ['plan'], ['doctor']]) {
    it(`neither keeps ${command[0]} --json running nor breaks its document`, async (t) => {
      const { code, stdout, stderr } = await runCli([...command, '--json'], { cwd: await projectWith(t, plugin) })
      assert.equal(code, 0, stdout)
      assert.equal(typeof JSON.parse(stdout), 'object')
      assert.match(stderr, /loaded[^]*asking/)
    })
  }

  it('does not keep once running, and keeps stdout without --json', async (t) => {
    const { code, stdout } = await runCli(['once'], { cwd: await projectWith(t, plugin) })
    assert.equal(code, 0)
    assert.match(stdout, /^loaded/)
  })

  it('does not keep an agent running after SIGTERM', async (t) => {
    const agent = startCli(['agent'], { cwd: await projectWith(t, plugin) })
    await agent.says(/web is formed/)
    agent.child.kill('SIGTERM')
    assert.equal((await agent.ended).code, 0)
  })

  it('does not cut off output that its reader takes late', async (t) => {
    const many = `setTimeout(() => setInterval(() => console.error('waiting'), 1_500))
      export default { look: () => Array.from({ length: 9_000 }, (_, index) => 'app@host' + index) }`
    const look = startCli(['look', 'web', '--json'], { cwd: await projectWith(t, many) })
    look.child.stdout.pause()
    await look.says(/(waiting\n){2}/)
    look.child.stdout.resume()
    assert.equal(JSON.parse((await look.ended).stdout).observations[0].members.length, 9_000)
  })
})

describe('an error that a plugin does not handle fails its source, and the agent goes on', () => {
  const faults = {
    "an 'error' event": 'socket.resume()',
    'a rejected promise': "void once(socket.resume(), 'end')",
    'a call of process.exit': "socket.resume().on('error', () => process.exit(1))",
    'a thrown secret': "socket.resume().on('error', () => { throw 'refused a-token-of-the-plugin' })",
  }
  const places = {
    'after a lookup': (fault) => `let socket
      export default { look() { if (!socket) { socket = open(); ${fault} } return ${NODES} } }`,
    'in the module': (fault) => `const socket = open(); ${fault}
      export default { look: () => ${NODES} }`,
    'during a watch': (fault) => `let socket
      export default { async *watch() { if (!socket) { socket = open(); ${fault} } yield ${NODES}; await new Promise(() => {}) } }`,
  }
  const cases = [
    ...Object.keys(faults).map((fault) => [fault, 'after a lookup']),
    ["an 'error' event", 'in the module'],
    ["an 'error' event", 'during a watch'],
  ]
  for (const [fault, place] of cases) {
    it(`${fault} ${place}`, async (t) => {
      const server = createServer().listen(0, '127.0.0.1')
      await once(server, 'listening')
      t.after(() => server.close())
      const connected = once(server, 'connection')
      const cwd = await projectWith(
        t,
        `import { once } from 'node:events'
        import { connect } from 'node:net'
        const open = () => connect(${server.address().port}, '127.0.0.1')
        ${places[place](faults[fault])}`,
      )
      const agent = startCli(['agent'], { cwd })
      await agent.says(/web is formed/)
      const [socket] = await connected
      socket.resetAndDestroy()
      await agent.says(/"source_failed".*hosts\.mjs did not handle an error: .*(ECONNRESET|process\.exit|refused \*)/)
      await agent.says(/source_recovered/)
      await writeFile(join(cwd, 'nodes'), 'app@10.0.0.3')
      await agent.says(/"dial_failed","node":"app@10\.0\.0\.3"/)
      agent.child.kill('SIGTERM')
      const { code, stderr } = await agent.ended
      assert.equal(code, 0)
      assert.doesNotMatch(stderr, /token-of/)
    })
  }

  it('also if it comes from a listener of its signal', async (t) => {
    const plugin = `export default { look(_options, { signal }) {
      signal.addEventListener('abort', () => { throw new Error('cleanup failed') })
      return ${NODES}
    } }`
    const { code, stderr } = await runCli(['look', 'web'], { cwd: await projectWith(t, plugin) })
    assert.equal(code, 0)
    assert.match(stderr, /did not handle an error: cleanup failed/)
  })
})

describe("an error of rollcall's own ends the agent, although a plugin listens for such errors", () => {
  for (const fault of ["throw new Error('own fault')", "void Promise.reject(new Error('own fault'))"]) {
    it(fault, async (t) => {
      const plugin = `process.on('uncaughtException', () => {}).on('unhandledRejection', () => {})
        export default { look: () => ${NODES} }`
      const preload = encodeURIComponent(`process.on('SIGUSR2', () => { ${fault} })`).replaceAll("'", '%27')
      const env = { NODE_OPTIONS: `--import=data:text/javascript,${preload}` }
      const agent = startCli(['agent'], { cwd: await projectWith(t, plugin), env })
      await agent.says(/web is formed/)
      agent.child.kill('SIGUSR2')
      const { code, stderr } = await agent.ended
      assert.equal(code, 1)
      assert.match(stderr, /Internal error.*\nError: own fault\n +at /)
    })
  }
})
