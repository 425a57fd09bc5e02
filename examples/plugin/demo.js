// Two JavaScript nodes find each other through the plugin. Then one leaves, and the inventory tells the other.
import { randomUUID } from 'node:crypto'
import { createAgent, readConfig } from 'rollcall/agent'
import { startInventory } from './inventory.js'

const inventory = await startInventory()
const env = { INVENTORY_URL: inventory.url, COOKIE: randomUUID() }
const a = createAgent(await readConfig('rollcall.yaml', { ...env, NODE: 'a@127.0.0.1' }))
const b = createAgent(await readConfig('rollcall.yaml', { ...env, NODE: 'b@127.0.0.1' }))

/** Resolves when node a has an event of this type about node b. */
function next(type) {
  return new Promise((resolve) => {
    a.on(type, ({ node }) => {
      if (node !== 'b@127.0.0.1') return
      console.log(`a@127.0.0.1: ${type} ${node}`)
      resolve()
    })
  })
}

const connected = Promise.all([next('member_listed'), next('nodeup')])
await a.start()
await b.start()
await connected

await Promise.all([next('member_leaving'), next('nodedown'), b.leave()])

await b.stop()
await a.stop()
inventory.close()
