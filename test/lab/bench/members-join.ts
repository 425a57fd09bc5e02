// Many real `join()` members in one process. If all of them kept their lists, this process would be the bottleneck.
// So only the observers do. The others send the same requests and receive the same bytes, but get empty lists.
//
// Live members probe each other. In the network namespace of members.ts, all their addresses are on the loopback, and
// one listener takes the connections.
import { once } from 'node:events'
import { createServer } from 'node:net'
import { join } from '../../../clients/typescript/index.ts'
import { messageOf } from '../../../core/protocol/live.ts'
import { TOKEN } from './registry-hosts.ts'

/** What a member is told. `onPeer` is set for an observer. */
export interface MemberOptions {
  readonly url: string
  readonly host: string
  readonly onPeer: ((host: string, isUp: boolean) => void) | undefined
}

/** A running member. `stop` is what it does in a deploy. */
export interface Member {
  leave(): Promise<unknown>
  stop(): Promise<unknown>
}

/** The range of the members' addresses. */
export const NETWORK = '10.0.0.0/16'
const PORT = 3000
const OWN_REVISION = 'benchmark'
const QUIET = { debug() {}, info() {}, warn() {}, error() {} }
const observers = new Set<string>()
const isObserver = (url) => observers.has(/%40([\d.]+)/.exec(url)?.[1])
const sockets = new Set<WebSocket>()
let probes = 0

/** The address of the member with this number. */
export function addressOf(number: number): string {
  return `10.0.${number >> 8}.${number & 255}`
}

/** How many members are live. */
export function openSockets(): number {
  return [...sockets].filter(({ readyState }) => readyState === WebSocket.OPEN).length
}

/** How many probes have connected. */
export function probeCount(): number {
  return probes
}

/** Call it once, before the first member. */
export async function prepareMembers(): Promise<void> {
  const listener = createServer((probe) => {
    probes++
    probe.resume()
  })
  await once(listener.listen({ host: '0.0.0.0', port: PORT, backlog: 4_096 }), 'listening')
  const { fetch, WebSocket } = globalThis
  globalThis.fetch = async (url, init) => {
    const response = await fetch(url, init)
    return init?.method !== 'PUT' || isObserver(url) ? response : new Response(emptied(await response.text()), response)
  }
  globalThis.WebSocket = class extends WebSocket {
    send(message) {
      // The function has not sent that push, and would close the socket for its confirmation.
      if (!message.includes(OWN_REVISION)) super.send(message)
    }

    addEventListener(type, listener) {
      if (type === 'message') sockets.add(this)
      if (type !== 'message' || isObserver(this.url)) return super.addEventListener(type, listener)
      super.addEventListener(type, ({ data }) => {
        const [, probed] = /^[^\n]*"probe":"(.+?)"/.exec(data) ?? []
        // A member probes only a peer that it lists.
        if (probed !== undefined) listener({ data: pushOf(probed) })
        const isPlainPush = data.startsWith('{}') && !data.includes('"leaving"')
        if (!isPlainPush) listener({ data: emptied(data) })
      })
    }
  }
}

/** One leave notice stays, so that the member confirms the list. */
function emptied(text: string): string {
  const start = text.indexOf(',"members":[')
  if (start === -1) return text
  const leaving = text.indexOf('"leaving"', start)
  const end = text.indexOf(',{"node":', leaving)
  const notice = leaving === -1 ? '' : text.slice(text.lastIndexOf('{"node":', leaving), end === -1 ? -2 : end)
  return `${text.slice(0, start)},"members":[${notice}]}`
}

function pushOf(node: string): string {
  const members = [{ node, status: 'up', id: '1', address: { host: node.split('@')[1], port: PORT } }]
  const head = { topology: 'web', revision: OWN_REVISION, outcome: 'partial', ageMs: 0, stale: false, sources: [] }
  return messageOf({}, JSON.stringify({ ...head, members }))
}

export async function startJoined({ url, host, onPeer }: MemberOptions, live: boolean): Promise<Member> {
  if (onPeer) observers.add(host)
  function onChange(_peers, { added, removed }) {
    for (const { address } of removed) onPeer?.(address.host, false)
    for (const { address } of added) onPeer?.(address.host, true)
  }
  const cluster = await join({
    url,
    token: TOKEN,
    topology: 'web',
    address: { host, port: PORT },
    live,
    log: QUIET,
    onChange,
  })
  return { leave: cluster.leave, stop: cluster.drain }
}
