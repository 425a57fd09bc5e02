import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { freePorts } from '../../support/free-ports.ts'
import { missingPrograms } from '../../support/programs.ts'
import { clientFigures } from './erlang-client.ts'
import { NODES, untilConnected, withNodes } from './erlang-nodes.ts'
import { compareMs, type Figure, formatMs, median, type Skipped } from './figure.ts'
import { memoryFigures } from './memory.ts'

const CLI = 'dist/agent/cli.js'
const RUNS = { rounds: 11, warmup: 2 }
const MESHES = 5

interface Place {
  readonly root: string
  readonly directory: string
}

/** The cost of an installed agent: until its first plan, until it is connected to all nodes, while idle, and to leave. */
export async function startFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const { root, directory } = place
  await promisify(execFile)('npm', ['run', 'build', '--silent'], { cwd: root })
  const [port] = await freePorts(1)
  const config = join(directory, 'start.yaml')
  // There is no other node, so that only the agent is measured.
  await writeFile(
    config,
    `node: bench@127.0.0.1
distribution: { exec: { connect: ["true"], disconnect: ["true"], list: ["true"] } }
topologies: { web: { sources: [{ static: { nodes: [bench@127.0.0.1] } }] } }
agent: { listen: "127.0.0.1:${port}" }
log: { level: debug }
`,
  )
  const floor = () => run(process.execPath, ['-e', '0'], root)
  const planning = async () => {
    // The agent logs this event with its first plan.
    const agent = await startAgent(config, { root, says: 'member_listed' })
    agent.kill('SIGKILL')
  }
  return [
    beyond('from the start of an agent to its first plan', await compareMs(planning, floor, RUNS), { atMost: 100 }),
    beyond('rollcall --version', await compareMs(() => run(process.execPath, [CLI, '--version'], root), floor, RUNS)),
    ...(await binaryFigures(place, floor)),
    await leaveFigure(config, place),
    ...(await memoryFigures(place)),
    await meshFigure(place),
    ...(await clientFigures()),
  ]
}

function beyond(
  name: string,
  { subjectMs, floorMs }: { subjectMs: number; floorMs: number },
  aim?: { atMost: number },
): Figure {
  return {
    name: `${name}, beyond node -e 0`,
    subject: formatMs(subjectMs),
    floor: formatMs(floorMs),
    value: subjectMs - floorMs,
    unit: 'ms',
    ...(aim && { aim }),
  }
}

/** Runs a program to its end and returns its stderr. */
async function run(program: string, args: readonly string[], cwd: string): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd })).stderr
}

/** Starts an agent. Resolves when its log has a line with these words. */
function startAgent(config: string, { root, says }: { root: string; says: string }): Promise<ChildProcess> {
  const args = [CLI, 'agent', '--config', config]
  const agent = spawn(process.execPath, args, { cwd: root, stdio: ['ignore', 'ignore', 'pipe'] })
  return new Promise((resolve, reject) => {
    createInterface(agent.stderr).on('line', (line) => {
      if (line.includes(says)) resolve(agent)
    })
    agent.once('error', reject)
    agent.once('exit', (code) => reject(new Error(`expected an agent that says ${says}, got its end with ${code}`)))
  })
}

async function binaryFigures({ root, directory }: Place, floor: () => unknown): Promise<(Figure | Skipped)[]> {
  const name = 'the single executable: --version'
  if (process.platform !== 'linux') return [{ name, skipped: 'is made on Linux only' }]
  const file = join(directory, 'rollcall')
  await run(process.execPath, ['scripts/binary.ts', file], root)
  const { size } = await stat(file)
  const times = await compareMs(() => run(file, ['--version'], root), floor, RUNS)
  return [beyond(`${name} (${Math.round(size / 1e6)} MB)`, times)]
}

/** The CPU time of the process that a preStop hook starts. In a pod it gets only a small share of a core. */
async function leaveFigure(config: string, { root, directory }: Place): Promise<Figure> {
  const meter = join(directory, 'meter.cjs')
  await writeFile(
    meter,
    `process.on('exit', () => require('node:fs').writeSync(2, JSON.stringify(process.cpuUsage())))`,
  )
  async function cpuMs(args: readonly string[]): Promise<number> {
    const { user, system } = JSON.parse(await run(process.execPath, ['-r', meter, ...args], root))
    return (user + system) / 1_000
  }
  const agent = await startAgent(config, { root, says: 'http server listening' })
  const subjects: number[] = []
  const floors: number[] = []
  try {
    for (let round = 0; round < RUNS.rounds; round++) {
      subjects.push(await cpuMs([CLI, 'leave', '--config', config]))
      floors.push(await cpuMs(['-e', '0']))
    }
  } finally {
    agent.kill('SIGKILL')
  }
  const subject = median(subjects)
  return {
    name: 'CPU time of rollcall leave, beside an agent',
    subject: formatMs(subject),
    floor: formatMs(median(floors)),
    value: subject,
    unit: 'ms',
    aim: { atMost: 80 },
  }
}

/**
 * Erlang nodes and their agents, all started together, until all nodes are connected. The baseline is the start of as many nodes without
 * agents.
 */
async function meshFigure(place: Place): Promise<Figure | Skipped> {
  const name = `${NODES} Erlang nodes and their agents, from their start to the full mesh`
  const missing = missingPrograms('erl')
  if (missing !== false) return { name, skipped: missing }
  const times = await compareMs(
    () => formMesh(place),
    () => withNodes([], async () => undefined),
    { rounds: MESHES, warmup: 1 },
  )
  const { subjectMs, floorMs } = times
  // The aim was set to 2.2 s on a machine where five nodes without agents took 0.67 s.
  const aim = { atMost: 3.3 }
  return { name, subject: formatMs(subjectMs), floor: formatMs(floorMs), value: subjectMs / floorMs, unit: 'x', aim }
}

async function formMesh({ root, directory }: Place): Promise<void> {
  await withNodes([], async ({ names, epmd, peers }) => {
    const agents: ChildProcess[] = []
    for (const node of names) {
      const config = join(directory, `${node}.json`)
      const distribution = { beam: { cookie: 'bench', epmd: { port: epmd.port } } }
      await writeFile(
        config,
        JSON.stringify({ node, distribution, topologies: { web: { sources: [{ static: { nodes: names } }] } } }),
      )
      agents.push(spawn(process.execPath, [CLI, 'agent', '--config', config], { cwd: root, stdio: 'ignore' }))
    }
    try {
      await Promise.all((await peers).map((peer) => peer.evaluate(untilConnected(NODES - 1))))
    } finally {
      for (const agent of agents) agent.kill('SIGKILL')
    }
  })
}
