// Crash detection and `suspect` in services that have the guide's lines and the installed package, on each runtime.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, before, describe, it } from 'node:test'
import { createClient } from '../../clients/typescript/index.ts'
import { HOSTS, startHost, TOKEN } from '../lab/bench/registry-hosts.ts'
import { hosts } from '../lab/runtimes/hosts.ts'
import { createDirectory } from '../support/directory.ts'
import { blocks, readDocument } from '../support/documents.ts'
import { freePort } from '../support/free-ports.ts'
import { isFull } from '../support/suites.ts'
import { soon, until } from '../support/until.ts'
import { installPackage } from './installed.ts'

const [bun, deno] = ['Bun', 'Deno'].map((name) => hosts().find((host) => host.name === name))
const RUNTIMES = {
  'Node.js': [process.execPath],
  Bun: [bun.program],
  Deno: [deno.program, 'run', '--allow-net', '--allow-env'],
}
const ENDINGS = {
  SIGKILL: ({ child }) => child.kill('SIGKILL'),
  'process.exit()': ({ send }) => send('exit'),
}
// On a busy machine, a socket or a probe can time out. The lease then expires as usual, and another victim is started.
const ATTEMPTS = 5

const [LINES] = blocks(await readDocument('docs/guides/javascript.md'), 'js')
// The server greets, as one for SMTP or MySQL does. It has no handler for errors, so a reset would end the process.
const LISTEN = `import { once } from 'node:events'
import { createServer } from 'node:net'
import { createInterface } from 'node:readline'
const print = (fields) => console.log(JSON.stringify(fields))
const server = createServer((socket) => {
  socket.on('close', () => print({ probeBytes: socket.bytesRead })).resume().write('220 ready')
})
const listen = () => once(server.listen(Number(process.env.PORT), '127.0.0.1'), 'listening')
await listen()
`
// It prints its peers after each command. Once its input has ended, only rollcall could keep it alive.
const OBEY = `
const commands = {
  list() {},
  listen,
  close: () => once(server.close(), 'close'),
  suspect: () => cluster.peers.forEach((peer) => cluster.suspect(peer)),
  exit: () => process.exit(),
}
for await (const command of createInterface(process.stdin)) {
  await commands[command]()
  print({ ports: cluster.peers.map(({ address }) => address.port) })
}
server.close()`

const { directory, root, missing, remove } = await installPackage(dirname(process.execPath))
after(remove)

async function openCluster(t, kind) {
  const host = await startHost(kind, { directory: await createDirectory(t), port: await freePort(), source: root })
  t.after(() => host.end())
  const client = createClient({ url: host.url, topology: 'web', token: TOKEN })
  const all = []
  const hint = () => all.map(({ log }) => log).join('')

  async function start(runtime, file) {
    const [program, ...args] = RUNTIMES[runtime]
    const port = await freePort()
    const own = { ROLLCALL_URL: host.url, ROLLCALL_TOKEN: TOKEN, ROLLCALL_HOST: '127.0.0.1', PORT: port }
    const env = { ...process.env, DENO_NO_UPDATE_CHECK: '1', DENO_DIR: join(directory, '.deno'), ...own }
    const child = spawn(program, [...args, file], { cwd: directory, env })
    t.after(() => child.kill('SIGKILL'))
    const send = (command) => child.stdin.write(`${command}\n`)
    const service = { child, port, send, ask, closed: once(child, 'close'), probes: [], log: '' }
    const replies = []
    child.stderr.on('data', (text) => (service.log += text))
    createInterface(child.stdout).on('line', (line) => {
      const { ports, probeBytes } = JSON.parse(line)
      if (ports) replies.shift()(ports)
      else service.probes.push(probeBytes)
    })

    function ask(command) {
      send(command)
      const reply = new Promise((resolve) => replies.push(resolve))
      const exit = service.closed.then(() => assert.fail(`The service on ${runtime} has ended: ${service.log}`))
      return soon(`the reply to ${command}`, Promise.race([reply, exit]))
    }

    all.push(service)
    await ask('list')
    return service
  }

  const lists = async (caller, { port }) => (await caller.ask('list')).includes(port)
  return {
    start,
    hint,
    memberOf: async ({ port }) => {
      const { members, outcome, error } = await client.members()
      assert.notEqual(outcome, 'failed', error?.message)
      return members.find(({ address }) => address.port === port)
    },
    untilListed: (caller, peer) => until('the peer to be listed', () => lists(caller, peer), { hint }),
    untilDropped: (caller, peer) => until('the peer to be dropped', async () => !(await lists(caller, peer)), { hint }),
  }
}

/** Starts a victim beside its only possible witness, and ends it. Returns whether it was listed as crashed. */
async function isCrashSeen(cluster, witness, { runtime, ending }) {
  const victim = await cluster.start(runtime, 'live.mjs')
  await cluster.untilListed(witness, victim)
  await until('the first probe', () => victim.probes.length > 0, { hint: cluster.hint })
  // The victim has survived the probe, and the witness has had the turn in which it reports that.
  await victim.ask('list')
  await witness.ask('list')
  assert.deepEqual(new Set(victim.probes), new Set([0]))

  ENDINGS[ending](victim)
  await soon('the exit', victim.closed)
  let member
  await until('the removal', async () => (member = await cluster.memberOf(victim))?.status !== 'up')
  await cluster.untilDropped(witness, victim)
  return member?.crashed === true
}

describe('services from the tarball', { skip: missing || bun.missing || deno.missing, concurrency: 2 }, () => {
  before(async () => {
    await writeFile(join(directory, 'live.mjs'), LISTEN + LINES + OBEY)
    await writeFile(join(directory, 'plain.mjs'), LISTEN + LINES.replace(', live: true', '') + OBEY)
  })

  // test/lab/crashes/ has both hosts.
  for (const kind of isFull ? HOSTS : ['serve']) {
    for (const own of Object.keys(RUNTIMES)) {
      it(`a witness on ${own} confirms a kill and an exit of each runtime, on ${kind}`, async (t) => {
        const cluster = await openCluster(t, kind)
        const witness = await cluster.start(own, 'live.mjs')
        for (const runtime of Object.keys(RUNTIMES)) {
          for (const ending of Object.keys(ENDINGS)) {
            for (let attempt = 1; !(await isCrashSeen(cluster, witness, { runtime, ending })); attempt++) {
              const problem = `${ending} on ${runtime} was not listed as a crash in attempt ${attempt}`
              assert.ok(attempt < ATTEMPTS, `${problem}\n${cluster.hint()}`)
              t.diagnostic(problem)
            }
          }
        }
      })

      it(`suspect on ${own} hides a peer while its port is closed, and keeps no process alive, on ${kind}`, async (t) => {
        const cluster = await openCluster(t, kind)
        // The peers keep renewing, so only `suspect` can hide them, and its probes would never end by themselves.
        const peers = await Promise.all(Object.keys(RUNTIMES).map((runtime) => cluster.start(runtime, 'plain.mjs')))
        const caller = await cluster.start(own, 'plain.mjs')

        async function closeAndSuspect() {
          for (const peer of peers) await cluster.untilListed(caller, peer)
          for (const peer of peers) await peer.ask('close')
          await caller.ask('suspect')
          for (const peer of peers) await cluster.untilDropped(caller, peer)
        }

        await closeAndSuspect()
        for (const peer of peers) await peer.ask('listen')
        await closeAndSuspect()
        await until('the end of each probe', () => peers.every(({ probes }) => probes.length > 0))
        assert.deepEqual(new Set(peers.flatMap(({ probes }) => probes)), new Set([0]))
        caller.child.stdin.end()
        assert.deepEqual(await soon('the exit', caller.closed), [0, null], caller.log)
      })
    }
  }
})
