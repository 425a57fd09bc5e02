// Runs the program of docs/guides/javascript-mesh.md and `rollcall serve`, both from the installed package.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, it } from 'node:test'
import { createClient } from '../../clients/typescript/client.ts'
import { blocks, readDocument } from '../support/documents.ts'
import { freePorts } from '../support/free-ports.ts'
import { authFor } from '../support/serve-process.ts'
import { soon, until } from '../support/until.ts'
import { installPackage, run } from './installed.ts'

const HOST = '127.0.0.1'
const TOKEN = 'the-token-of-the-services'
const bin = dirname(process.execPath)
const { directory: cwd, missing, remove } = await installPackage(bin)
after(remove)

const [copyProgram] = blocks(await readDocument('docs/guides/javascript-mesh.md'), 'sh')

function start(t, args, env = {}) {
  const child = spawn(process.execPath, args, { cwd, env: { ...process.env, ...env } })
  const ended = once(child, 'close')
  let log = ''
  child.stderr.on('data', (text) => (log += text))
  function stop(signal) {
    child.kill(signal)
    return soon(`the exit after ${signal}`, ended)
  }
  t.after(() => stop('SIGKILL'))
  return { child, stop, log: () => log }
}

async function startFunction(t, { port, ttl }) {
  const config = { auth: authFor(TOKEN), topologies: { web: { sources: [{ registry: { store: 'memory', ttl } }] } } }
  await writeFile(join(cwd, 'rollcall.yaml'), JSON.stringify(config))
  const { stop, log } = start(t, ['node_modules/.bin/rollcall', 'serve', '--port', port])
  const url = `http://${HOST}:${port}`
  await until('the function to listen', async () => (await fetch(`${url}/healthz`)).ok, { hint: log })
  return { url, stop, client: createClient({ url, token: TOKEN, topology: 'web' }) }
}

function startService(t, { url, port }) {
  const { child, stop, log } = start(t, ['cache.mts'], {
    ROLLCALL_URL: url,
    ROLLCALL_TOKEN: TOKEN,
    ROLLCALL_HOST: HOST,
    PORT: port,
  })
  const replies = createInterface(child.stdout)[Symbol.asyncIterator]()

  /** Types a line, and returns the state that the service prints. */
  async function ask(line = '') {
    child.stdin.write(`${line}\n`)
    const { value } = await soon('the reply of a service', replies.next())
    return JSON.parse(value ?? assert.fail(`the service has exited:\n${log()}`))
  }

  return { node: `cache-${port}@${HOST}`, port, ask, stop, log }
}

async function untilAll(services, what, holds) {
  for (const { node, ask, log } of services) {
    await until(`${node} to have ${what}`, async () => holds(await ask()), { hint: log })
  }
}

/** Writes only once the mesh is full, so that the entries sent at a connect cannot hide a lost write. */
async function checkReplication(services, value) {
  await untilAll(services, 'all peers', ({ peers }) => peers.length === services.length - 1)
  for (const { node, ask } of services) {
    await ask(`${node} ${value}`)
    await untilAll(services, `"${value}" from ${node}`, ({ cache }) => cache[node] === value)
  }
}

async function sendRubbishAndReset({ port }) {
  const socket = connect(port, HOST)
  socket.write('GET / HTTP/1.1\r\n\r\n["rubbish","1"]\n\0')
  await soon('the entries', once(socket, 'data'))
  socket.resetAndDestroy()
}

it('the cache of the mesh guide replicates through a crash, a shutdown and an outage of the function', {
  skip: missing,
}, async (t) => {
  await run(['sh', '-c', copyProgram], { cwd, bin })
  const [functionPort, ...ports] = await freePorts(4)
  const { url, client, stop: stopFunction } = await startFunction(t, { port: functionPort, ttl: '10s' })
  const [a, b, c] = ports.map((port) => startService(t, { url, port }))
  await checkReplication([a, b, c], 'first')
  await sendRubbishAndReset(a)
  await until('the health to be connected', async () => (await client.health()).status === 'connected')
  assert.equal((await a.ask()).cache.rubbish, undefined)

  await c.stop('SIGKILL')
  await checkReplication([a, b], 'missed')
  const restarted = startService(t, { url, port: c.port })
  await untilAll([restarted], 'the missed write', ({ cache }) => cache[a.node] === 'missed')
  await checkReplication([a, b, restarted], 'rejoined')

  assert.deepEqual(await restarted.stop('SIGTERM'), [0, null])
  const { members } = await client.members()
  assert.equal(members.find(({ node }) => node === c.node)?.status, 'leaving')

  await stopFunction('SIGKILL')
  await until('both to notice the outage', () => [a, b].every(({ log }) => log().includes('"source_failed"')))
  await checkReplication([a, b], 'outage')
  assert.doesNotMatch(a.log() + b.log(), new RegExp(`"nodedown".*(${a.node}|${b.node})`))
})
