// Two JavaScript nodes find each other through the plugin. Then one leaves, and the other learns of it from the inventory.
import { randomUUID } from 'node:crypto'
import { createAgent, readConfig } from 'rollcall/agent'
import { startInventory } from './inventory.js'

const inventory = await startInventory()
const env = { INVENTORY_URL: inventory.url, COOKIE: randomUUID() }
const a = createAgent(await readConfig('rollcall.yaml', { ...env, NODE: 'a@127.0.0.1' }))
const b = createAgent(await readConfig('rollcall.yaml', { ...env, NODE: 'b@127.0.0.1' }))

/** Resolves when an event of this type has occurred at node a. */
function next(type) {
  return new Promise((resolve) => {
    a.on(type, ({ node }) => resolve(console.log(`a@127.0.0.1: ${type} ${node}`)))
  })
}

const connected = next('nodeup')
await a.start()
await b.start()
await connected

await Promise.all([next('member_leaving'), next('nodedown'), b.leave()])

await b.stop()
await a.stop()
inventory.close()
