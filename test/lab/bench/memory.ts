import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Child, startNode } from './child.ts'
import { type Figure, median, type Skipped } from './figure.ts'

const NAME = 'idle agent, beyond an idle Node'
const ROUNDS = 3
// Long enough for the start, the first rounds and the garbage collections after them.
const SETTLE_MS = 5_000

/** The memory (VmRSS) of the built agent while idle, compared with an idle Node. Linux only: it reads /proc. */
export async function memoryFigures({
  root,
  directory,
}: {
  root: string
  directory: string
}): Promise<(Figure | Skipped)[]> {
  const nothing = { connect: ['true'], disconnect: ['true'], list: ['true'] }
  const topologies = { web: { sources: [{ static: { nodes: ['bench@127.0.0.1'] } }] } }
  const plain = { node: 'bench@127.0.0.1', distribution: { exec: nothing }, topologies }
  async function agentOf(name: string, config: object): Promise<string[]> {
    const file = join(directory, name)
    await writeFile(file, JSON.stringify(config))
    return ['dist/agent/cli.js', 'agent', '--config', file]
  }
  const programs = [
    await agentOf('plain.json', plain),
    await agentOf('listening.json', { ...plain, agent: { listen: '127.0.0.1:0' } }),
    ['-e', 'setInterval(() => {}, 60_000)'],
  ]
  const rounds: Memory[][] = []
  for (let round = 0; round < ROUNDS; round++) {
    const started = programs.map((args) => startNode(args, { root }))
    try {
      const failures = await Promise.all(started.map((each) => endOf(each.process)))
      const failure = failures.find((each) => each !== undefined)
      if (failure !== undefined) return [{ name: NAME, skipped: failure }]
      rounds.push(await Promise.all(started.map(memoryOf)))
    } finally {
      for (const each of started) await each.end()
    }
  }
  const [agent = [], listening = [], floor = []] = programs.map((_, index) => rounds.flatMap((all) => all[index] ?? []))
  return [
    { ...difference('resident', agent, floor), aim: { atMost: 15 } },
    // The memory of this process only. The rest are pages of the Node binary, which all processes on the machine share.
    difference('private', agent, floor),
    { ...difference('resident', listening, floor), name: 'resident memory of one with agent.listen' },
  ]
}

/** In MB: VmRSS, and RssAnon alone. */
export interface Memory {
  readonly resident: number
  readonly private: number
}

function difference(kind: keyof Memory, subjects: readonly Memory[], floors: readonly Memory[]): Figure {
  const [subject, floor] = [median(subjects.map((each) => each[kind])), median(floors.map((each) => each[kind]))]
  return {
    name: `${kind} memory of an ${NAME}`,
    subject: `${subject.toFixed(1)} MB`,
    floor: `${floor.toFixed(1)} MB`,
    value: subject - floor,
    unit: 'MB',
  }
}

/** How the process ended, if it ended too early. */
async function endOf(process: ChildProcess): Promise<string | undefined> {
  try {
    const [code] = await once(process, 'exit', { signal: AbortSignal.timeout(SETTLE_MS) })
    return `a process ended with ${code}`
  } catch (error) {
    if (error instanceof Error && error.name === 'AbortError') return undefined
    throw error
  }
}

/** The memory of a process now, in MB. Linux only. */
export async function memoryOf({ pid }: Child): Promise<Memory> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8')
  const megabytes = (field: string) => Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(status)?.[1]) / 1024
  return { resident: megabytes('VmRSS'), private: megabytes('RssAnon') }
}
