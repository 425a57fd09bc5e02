import type { TestContext } from 'node:test'
import { type MemberNode, type MemberOptions, startMember } from '../../beam/member.ts'
import { freePort } from '../support/free-ports.ts'

export const cookie = 'secret'

/** Starts members that listen on the same port of different addresses, without epmd. They stop with the test. */
export function cluster(t: TestContext) {
  const port = freePort()
  return async (name: string, options: Partial<MemberOptions> = {}): Promise<MemberNode> => {
    const node = await startMember({ name, cookie, port: await port, ...options })
    t.after(() => node.stop())
    return node
  }
}

export async function two(t: TestContext): Promise<[MemberNode, MemberNode]> {
  const start = cluster(t)
  return [await start('a@127.0.0.1'), await start('b@127.0.0.2')]
}

/** Resolves when `node` has, or no longer has, a connection to `peer`. */
export function link(node: MemberNode, peer: string, up: boolean): Promise<void> {
  return new Promise((resolve) => {
    if (node.nodes().includes(peer) === up) return resolve()
    const off = node.onLink((change) => {
      if (change.node !== peer || change.up !== up) return
      off()
      resolve()
    })
  })
}
