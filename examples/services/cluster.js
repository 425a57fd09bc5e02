// Starts a discovery function and three services on this machine. At Ctrl-C, the services drain first.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { parseConfig } from 'rollcall/core'
import { serve } from 'rollcall/functions/node'

const ports = (process.env.PORTS ?? '3001 3002 3003').split(' ')
// A new registry cannot confirm a drain during its first ttl, so this one has a short one.
const web = { interval: '1s', hosts: ['127.0.0.1'], sources: [{ registry: { store: 'memory', ttl: '10s' } }] }
const config = parseConfig({ auth: 'local', topologies: { web }, log: { level: 'warn' } })
const { url, close } = await serve({ config, port: 0 })

const services = ports.map((port) => {
  const env = { ...process.env, ROLLCALL_URL: url, ROLLCALL_HOST: '127.0.0.1', PORT: port }
  const service = fork('service.js', { env })
  console.log(
    `Call it with curl http://127.0.0.1:${port}/, drain it with kill ${service.pid}, or crash it with kill -9.`,
  )
  return service
})

// Ctrl-C reaches the services too. They need the function until they have drained.
process.on('SIGINT', () => {})
process.on('SIGTERM', () => services.forEach((service) => service.kill()))
await Promise.all(services.map((service) => once(service, 'exit')))
await close()
