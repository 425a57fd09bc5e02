// The orders service. It joins its own topology, and only reads that of the users.
import { startService } from './service.js'
import { upstream } from './upstream.js'

const ORDERS = new Map([['/orders/1', { id: 1, item: 'Punched cards', userId: 1 }]])
const callUsers = upstream('users', process.env)

async function handle(path) {
  const order = ORDERS.get(path)
  if (order === undefined) return undefined
  const response = await callUsers(`/users/${order.userId}`)
  if (!response.ok) throw new Error(`The users service returned HTTP ${response.status}.`)
  return { ...order, user: await response.json(), servedBy: Number(process.env.PORT) }
}

// No check: if the users service is down, another replica of orders would do no better.
await startService({ topology: 'orders', handle })
