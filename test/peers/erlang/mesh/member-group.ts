/**
 * Runs some members of a mesh with `degree: 8`, each with its own agent. The argument is JSON: the port of all nodes, the names of all nodes and
 * those of this process. It replies to any message with the connections of each node.
 */
import { createAgent, distributionOf } from '../../../../agent/index.ts'
import { startMember } from '../../../../beam/member.ts'
import { parseConfig } from '../../../../core/config/config.ts'

export interface Group {
  readonly port: number
  readonly all: readonly string[]
  readonly own: readonly string[]
}

const { port, all, own } = JSON.parse(process.argv[2] ?? '') as Group
const members = await Promise.all(
  own.map(async (name) => {
    const node = await startMember({ name, cookie: 'degree', port })
    // A surplus connection that its peer has dialled again stays for `confirm`. The default is longer than the test waits.
    const policy = { confirm: '5s' }
    const web = { mesh: { degree: 8 }, policy, sources: [{ static: { nodes: all } }] }
    const config = parseConfig({ node: name, topologies: { web }, log: { level: 'error' } }, { file: 'group', env: {} })
    await createAgent(config, { distribution: distributionOf(node) }).start()
    return node
  }),
)
process.on('message', () => process.send?.(members.map((node) => [node.name, node.nodes()])))
process.send?.('started')
