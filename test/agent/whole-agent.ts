import { writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import { setImmediate as turn } from 'node:timers/promises'
import { createAgent } from '../../agent/index.ts'
import { parseConfig } from '../../core/config/config.ts'

// A program that runs an agent with every resource an agent can open, stops it, and prints the resources that are still open.
const [directory = '', port = ''] = process.argv.slice(2)
const B = 'b@10.0.0.2'
const sh = (script: string) => ['sh', '-c', script, directory]
await writeFile(`${directory}/links`, '')
const raw = {
  node: 'a@10.0.0.1',
  distribution: {
    exec: { connect: [...sh('echo $1 >>$0/links'), '{node}'], disconnect: ['false'], list: sh('cat $0/links') },
  },
  topologies: {
    web: {
      interval: '100ms',
      sources: [{ exec: { command: sh(`echo ${B}`) } }, { exec: { name: 'slow', command: ['sleep', '100'] } }],
    },
  },
  agent: { listen: `127.0.0.1:${port}`, state: `${directory}/state.json` },
}
const agent = createAgent(parseConfig(raw, { file: 'test', env: {} }))
const events = agent.events()
await agent.start()
for await (const { type } of events) if (type === 'nodeup') break
const status = await new Promise((resolve, reject) => {
  get(`http://127.0.0.1:${port}/healthz`, { agent: false }, (response) => {
    response.resume().on('end', () => resolve(response.statusCode))
  }).on('error', reject)
})
await agent.stop()
// A program needs a moment to end after its signal, and finished requests are still listed for one more turn.
while (process.getActiveResourcesInfo().includes('ProcessWrap')) await turn()
await turn()
console.log(JSON.stringify({ status, open: process.getActiveResourcesInfo() }))
