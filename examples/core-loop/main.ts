// node main.ts [NODE...]
// Runs the named nodes of members.txt, or all of them. Edit that file while they run, or stop one of several processes.
import { readFile } from 'node:fs/promises'
import process from 'node:process'
import { defaultPolicy, isNodeName, type Member, type NodeName } from 'rollcall/core'
import { keepConnected } from './loop.ts'
import { listen } from './sockets.ts'

// By default a removal takes a minute, or five in so small a cluster. That is long to watch.
const policy = { ...defaultPolicy, grace: 3_000, confirm: 10_000 }

async function readMembers(): Promise<Required<Pick<Member, 'node' | 'status' | 'address'>>[]> {
  const text = await readFile(new URL('members.txt', import.meta.url), 'utf8')
  const lines = text.split('\n').map((line) => line.trim())
  return lines.filter(Boolean).map((line) => {
    const [, node = '', port] = /^(\S+)\s+(\d+)$/.exec(line) ?? []
    if (!isNodeName(node)) throw new Error(`Invalid line in members.txt: ${line}. Write a node name and a port.`)
    return { node, status: 'up', address: { host: '127.0.0.1', port: Number(port) } }
  })
}

async function start(self: NodeName, port: number): Promise<void> {
  const log = (message: string) => console.log(`${self}: ${message}`)
  const transport = await listen(self, port)
  let shown = ''
  transport.onChange(() => {
    const peers = transport.list().toSorted().join(' ')
    if (peers !== shown) log(`peers [${peers}]`)
    shown = peers
  })
  keepConnected({ self, lookUp: readMembers, intervalMs: 1_000, policy, transport, log })
}

const members = await readMembers()
const names = process.argv.length > 2 ? process.argv.slice(2) : members.map(({ node }) => node)
for (const name of names) {
  const member = members.find(({ node }) => node === name)
  if (member === undefined) throw new Error(`${name} is not in members.txt.`)
  await start(name, member.address.port)
}
