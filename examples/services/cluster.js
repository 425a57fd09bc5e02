// Runs the whole system on this machine: a discovery function, two replicas of orders, three of users, and the gateway
// on workerd. In production, your platform does this file's job.
import { fork } from 'node:child_process'
import { hash, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { parseConfig } from 'rollcall/core'
import { serve } from 'rollcall/functions/node'

const [gatewayPort, ...ports] = (process.env.PORTS ?? '3000 3001 3002 3003 3004 3005').split(' ')
const ordersPorts = ports.slice(0, 2)
const usersPorts = ports.slice(2)

// One topology for each kind of service. A new registry cannot confirm a drain during its first ttl, so that is short.
const topology = { interval: '1s', hosts: ['127.0.0.1'], sources: [{ registry: { store: 'memory', ttl: '10s' } }] }
const tokens = { services: randomUUID(), gateway: randomUUID() }
const config = parseConfig({
  topologies: { orders: topology, users: topology },
  auth: [
    { name: 'services', sha256: hash('sha256', tokens.services), verbs: ['read', 'register'] },
    // The gateway faces the internet, so its token cannot register a service.
    { name: 'gateway', sha256: hash('sha256', tokens.gateway), verbs: ['read'] },
  ],
  log: { level: 'warn' },
})
const discovery = await serve({ config, port: 0 })

using directory = mkdtempDisposableSync(join(tmpdir(), 'services-'))
const databaseOf = (port) => join(directory.path, `${port}.db`)
const settings = { ROLLCALL_URL: discovery.url, ROLLCALL_TOKEN: tokens.services, ROLLCALL_HOST: '127.0.0.1' }
// Also in a file, so that you can start more replicas.
const envFile = join(directory.path, 'env')
const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}`)
writeFileSync(envFile, lines.join('\n'))

function startReplica(file, variables) {
  return fork(file, { env: { ...process.env, ...settings, ...variables } })
}

function startUsers(port) {
  using database = new DatabaseSync(databaseOf(port))
  database.exec("CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO users VALUES (1, 'Ada')")
  return startReplica('users.js', { PORT: port, DATABASE: databaseOf(port) })
}

function startGateway() {
  const flags = `--config wrangler.toml --ip 127.0.0.1 --port ${gatewayPort} --inspector-port 0 --log-level warn`
  return fork('node_modules/wrangler/bin/wrangler.js', ['dev', ...flags.split(' ')], {
    // wrangler takes the secrets from its environment.
    env: { ...process.env, ROLLCALL_URL: discovery.url, ROLLCALL_TOKEN: tokens.gateway },
    // With the terminal as its input, wrangler would keep Ctrl-C to itself.
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
}

const orders = ordersPorts.map((port) => startReplica('orders.js', { PORT: port }))
const users = usersPorts.map(startUsers)
const children = [...orders, ...users, startGateway()]
const exits = children.map((child) => once(child, 'exit'))

function stopAll() {
  for (const child of children) child.kill()
}

// Ctrl-C reaches the children too. They need the discovery function until they have drained.
process.on('SIGINT', () => {})
process.on('SIGTERM', stopAll)

// Each child sends a message when it is ready.
const ready = Promise.all(children.map((child) => once(child, 'message')))
const hasStarted = await Promise.race([ready.then(() => true), Promise.race(exits).then(() => false)])
if (hasStarted) {
  const database = databaseOf(usersPorts[0])
  console.log(`
The gateway is ready. Each response names the ports that have served it. In another terminal:

  Call it:              while sleep 0.5; do curl -w '\\n' http://127.0.0.1:${gatewayPort}/orders/1; done
  Take a database down: mv ${database} ${database}.down
  Bring it back:        mv ${database}.down ${database}
  Drain a replica:      kill ${users[1].pid}
  Crash a replica:      kill -9 ${orders[0].pid}
  Add a replica:        PORT=3006 node --env-file ${envFile} ${import.meta.dirname}/orders.js

Ctrl-C stops everything.`)
} else {
  console.error('A process ended during the start. If its port is in use, set PORTS to six free ones.')
  process.exitCode = 1
  stopAll()
}

await Promise.all(exits)
await discovery.close()
