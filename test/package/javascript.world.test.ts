// JavaScript services on Node.js, Bun and Deno, made from the tarball and the steps that `init` prints. The services
// themselves say whom they list.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { request as forward } from 'node:http'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, describe, it } from 'node:test'
import { hosts } from '../lab/runtimes/hosts.ts'
import { freePort, freePorts } from '../support/free-ports.ts'
import { serveLoopback } from '../support/loopback.ts'
import { linesBelow } from '../support/printed-steps.ts'
import { soon, until } from '../support/until.ts'
import { call, missingHost, openAccount, shell } from './cloud-account.ts'
import { installPackage, installProject } from './installed.ts'
import { oldestNode } from './nodes.ts'

Object.assign(process.env, { npm_config_prefer_offline: 'true', npm_config_audit: 'false' })

const [bun, deno] = ['Bun', 'Deno'].map((name) => hosts().find((host) => host.name === name))
const RUNTIMES = [
  [process.execPath],
  [bun.program],
  [deno.program, 'run', '--allow-net', '--allow-env'],
  [join(oldestNode().bin, 'node')],
]
// What a service has besides the printed lines. It prints each new state.
const APPLICATION = `
let last
setInterval(() => {
  const state = JSON.stringify({ ports: cluster.peers.map(({ address }) => address.port), error: cluster.error?.code })
  if (state !== last) console.log((last = state))
}, 50)`

const bin = dirname(process.execPath)
const installed = await installPackage(bin)
after(installed.remove)

async function createProject() {
  const cwd = await mkdtemp(join(installed.directory, '../project-'))
  await writeFile(join(cwd, 'package.json'), '{ "name": "shop", "type": "module" }')
  const printed = await shell(`npx --yes --package ${installed.tarball} rollcall init worker --app shop`, cwd)
  await shell(linesBelow(printed, 'Install rollcall').join('\n'), cwd)
  const lines = linesBelow(printed, 'In your service').join('\n')
  await writeFile(join(cwd, 'service.js'), lines + APPLICATION)
  // A live service stays alive until it leaves.
  const notLive = lines.replace(', live: true', '')
  await writeFile(join(cwd, 'script.js'), `${notLive}\nconsole.log(JSON.stringify({ error: cluster.error?.code }))`)
  const directory = join(cwd, 'rollcall-worker')
  await installProject({ cwd: directory, bin })
  return { cwd, directory, printed }
}

function launch(t, [program, ...args], { cwd, ...variables }) {
  const env = {
    ...process.env,
    ROLLCALL_HOST: 'localhost',
    DENO_NO_UPDATE_CHECK: '1',
    DENO_DIR: join(cwd, '.deno'),
    ...variables,
  }
  const child = spawn(program, args, { cwd, env })
  const service = { child, closed: once(child, 'close'), states: [], log: '' }
  child.stderr.on('data', (chunk) => (service.log += chunk))
  const lines = createInterface(child.stdout).on('line', (line) => service.states.push(JSON.parse(line)))
  t.after(() => child.kill('SIGKILL'))
  return Object.assign(service, { lines })
}

/** The way to the function, which counts the requests and can be cut. Like a plain nginx, it drops `Upgrade`. */
async function openRoute(t, target) {
  const route = { isDown: false, methods: [] }
  const { url } = await serveLoopback(t, (request, response) => {
    const { method } = request
    const { upgrade, connection: _, ...headers } = request.headers
    route.methods.push(upgrade ?? method)
    if (route.isDown) {
      response.destroy()
      return
    }
    const onward = forward(`${target}${request.url}`, { method, headers, agent: false }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode, answer.headers))
    })
    request.pipe(onward.on('error', () => response.destroy()))
  })
  return Object.assign(route, { url })
}

/** Services by port. `dropped` records each running one that has left a list. */
function openFleet(t, { cwd, url }) {
  const running = new Map()
  const dropped = []
  const hint = () => JSON.stringify([...running].map(([port, { states, log }]) => ({ port, states, log })))
  const untilAll = (what, holds) =>
    until(what, () => [...running].every(([port, { states }]) => holds(states.at(-1), port)), { hint })
  const listsOthers = ({ ports, error }, own) =>
    error === undefined && ports.join() === [...running.keys()].filter((port) => port !== own).join()

  async function start(runtime, port, token) {
    const variables = { cwd, ROLLCALL_URL: url, ROLLCALL_TOKEN: token, PORT: port }
    const service = launch(t, [...runtime, 'service.js'], variables)
    running.set(port, service)
    service.lines.on('line', () => {
      const [before, now = before] = service.states.slice(-2)
      dropped.push(...before.ports.filter((each) => running.has(each) && !now.ports.includes(each)))
    })
    await until('the start', () => service.states.length > 0, { hint })
  }

  async function stop(port, signal) {
    const { child, closed } = running.get(port)
    running.delete(port)
    child.kill(signal)
    return await soon('the exit', closed)
  }

  return { start, stop, dropped, untilAll, untilSettled: () => untilAll('the true lists', listsOthers) }
}

describe('JavaScript services that follow the printed steps', {
  skip: installed.missing || missingHost('worker') || bun.missing || deno.missing || oldestNode().missing,
}, () => {
  let created
  const project = () => (created ??= createProject())

  it('drop no running peer through a kill, a rolling deploy, a token rotation and a long outage', async (t) => {
    const { cwd, directory, printed } = await project()
    const follow = await openAccount(t, 'worker')
    const deploy = () => follow(linesBelow(printed, 'Deploy the function'), cwd)
    const [worker] = await deploy()
    const route = await openRoute(t, worker.url)
    const fleet = openFleet(t, { cwd, url: route.url })
    const [, oldToken] = /ROLLCALL_TOKEN=(\S+)/.exec(printed)
    // The services start in the order of their names, as they list each other.
    const ports = (await freePorts(2 * RUNTIMES.length - 1)).toSorted((a, b) => a - b)
    const [oldPorts, newPorts] = [ports.slice(0, RUNTIMES.length), ports.slice(RUNTIMES.length)]
    for (const [index, port] of oldPorts.entries()) await fleet.start(RUNTIMES[index], port, oldToken)
    await fleet.untilSettled()

    await fleet.stop(oldPorts.at(-1), 'SIGKILL')
    await fleet.untilSettled()

    const issued = await shell('node_modules/.bin/rollcall token --name agents-2 --verbs read,plan,register', directory)
    const [, token] = /^token +(\S+)/m.exec(issued)
    const config = join(directory, 'rollcall.yaml')
    await appendFile(config, /^ {2}- \{ name: .*\n/m.exec(issued)[0])
    await deploy()
    const stops = []
    for (const [index, port] of newPorts.entries()) {
      await fleet.start(RUNTIMES[index], port, token)
      stops.push(fleet.stop(oldPorts[index], 'SIGTERM'))
    }
    for (const ending of await Promise.all(stops)) assert.deepEqual(ending, [0, null])
    await writeFile(config, (await readFile(config, 'utf8')).replace(/^.* name: agents,.*\n/m, ''))
    await deploy()
    assert.equal((await call(worker, oldToken)).status, 401)
    await fleet.untilSettled()

    route.isDown = true
    const isEmpty = async () =>
      (await (await call(worker, token)).json()).members.every(({ status }) => status !== 'up')
    await until('all leases to expire', isEmpty, { intervalMs: 2_000 })
    await fleet.untilAll('the error', ({ error }) => error !== undefined)
    route.isDown = false
    const [check] = linesBelow(printed, 'Check the cluster')
    const status = () => shell(check, directory, [`ROLLCALL_URL=${worker.url}`, `ROLLCALL_TOKEN=${token}`])
    const isConnected = async () => /web: connected\n +All 3 members are registered/.test(await status())
    await until(check, isConnected, { intervalMs: 5_000 })
    await fleet.untilSettled()
    assert.deepEqual(fleet.dropped, [])
    assert.deepEqual(new Set(route.methods), new Set(['PUT', 'websocket', 'DELETE']))
  })

  it('start and then exit by themselves unless they are live, without a url and with a function that is silent or refuses them', async (t) => {
    const { cwd } = await project()
    const silent = await serveLoopback(t, () => {})
    const refusing = await serveLoopback(t, (_request, response) => response.writeHead(403).end())
    async function runScript(runtime, [url, state, log]) {
      const script = launch(t, [...runtime, 'script.js'], { cwd, ROLLCALL_URL: url, PORT: await freePort() })
      assert.deepEqual([await soon('the exit', script.closed), script.states], [[0, null], [state]], script.log)
      assert.match(script.log, log)
    }
    const situations = [
      [undefined, {}, /^rollcall: no url is set, so this service runs alone\n$/],
      [silent.url, { error: 'timeout' }, /Timed out/],
      [refusing.url, { error: 'http_403' }, /HTTP 403/],
    ]
    for (const runtime of RUNTIMES) {
      await Promise.all(situations.map((situation) => runScript(runtime, situation)))
    }
  })
})
