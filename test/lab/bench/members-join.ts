// Many real `join()` members in one process. If all of them kept their lists, this process would be the bottleneck.
// So only the observers do. The others send the same requests and receive the same bytes, but get empty lists.
import { join } from '../../../clients/typescript/index.ts'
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

const QUIET = { debug() {}, info() {}, warn() {}, error() {} }
const observers = new Set<string>()
const isObserver = (url) => observers.has(/%40([\d.]+)/.exec(url)?.[1])

/** Call it once, before the first member. */
export function filterLists(): void {
  const { fetch, WebSocket } = globalThis
  globalThis.fetch = async (url, init) => {
    const response = await fetch(url, init)
    return init?.method !== 'PUT' || isObserver(url) ? response : new Response(emptied(await response.text()), response)
  }
  globalThis.WebSocket = class extends WebSocket {
    addEventListener(type, listener) {
      const isFiltered = type === 'message' && !isObserver(this.url)
      super.addEventListener(type, isFiltered ? ({ data }) => listener({ data: emptied(data) }) : listener)
    }
  }
}

/** A short list with a leave notice stays, so that the member confirms it. */
function emptied(text: string): string {
  const start = text.indexOf(',"members":[')
  return start === -1 || (text.length < 5_000 && text.includes('"leaving"'))
    ? text
    : `${text.slice(0, start)},"members":[]}`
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
    address: { host, port: 3000 },
    live,
    log: QUIET,
    onChange,
  })
  return { leave: cluster.leave, stop: cluster.drain }
}
