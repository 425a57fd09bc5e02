import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, it, type TestContext } from 'node:test'
import { decode, encode } from 'dns-packet'
import { sourceSchemas } from '../../core/config/source-kinds.ts'
import { knownKeys } from '../../core/schema/errors.ts'
import manifest from '../../package.json' with { type: 'json' }
import { type Ended, type Running, startCli, temporaryDirectory } from '../support/cli-process.ts'
import { PLUGIN_SPECIFIERS, writePluginPackages, writeTree } from '../support/plugin-packages.ts'
import { HANG_MS, until } from '../support/until.ts'

/** The command in one of the forms in which a user can have it. */
export interface Command {
  /** The program and its first arguments. Called after the command is installed. */
  readonly program: () => readonly [string, ...string[]]
  /** Whether it runs without the rest of the package, as the single executable does. */
  readonly isAlone?: boolean
  readonly env?: () => Readonly<Record<string, string>>
}

/** The command in its own directory. */
export interface Shell {
  /** Writes a file and returns its path. An object is written as JSON. */
  write(name: string, content: string | object): Promise<string>
  /** Runs the command to its end, which must be a success. Returns its output. */
  run(...args: string[]): Promise<string>
  /** Starts the command. The test ends it with SIGTERM, which must be a success too. */
  start(t: TestContext, ...args: string[]): Running
}

/** The parts of an agent's /v1/plan that the tests read. */
export interface StatusPlan {
  readonly links: readonly string[]
  readonly topologies: Readonly<Record<string, { readonly formed: boolean }>>
}

/** The config of an agent that has the only node, and serves its status on a free port. */
export const ALONE = {
  node: 'app@127.0.0.1',
  distribution: { exec: { connect: ['false'], disconnect: ['false'], list: ['true'] } },
  topologies: { web: { sources: [{ static: { nodes: ['app@127.0.0.1'] } }] } },
  agent: { listen: '127.0.0.1:0' },
}

// Messages that show a mistake in the bundle, never a network failure. A user must not see Node's warnings either.
const BUG =
  /Internal error:|ExperimentalWarning|dynamic require|is not a (function|constructor)|is not defined|\bundefined\b|cannot (find|read)/i

/** Gives a suite the command in a directory, which is removed after the tests. */
export function openShell({ program, env = () => ({}) }: Command): Shell {
  let directory: Awaited<ReturnType<typeof temporaryDirectory>> | undefined
  before(async () => {
    directory = await temporaryDirectory()
  })
  after(() => directory?.remove())

  function start(args: readonly string[]): Running {
    return startCli(args, { cwd: directory?.path ?? assert.fail(), program: program(), env: env() })
  }
  return {
    async write(name, content) {
      const file = join(directory?.path ?? assert.fail(), name)
      await writeFile(file, typeof content === 'string' ? content : JSON.stringify(content))
      return file
    },
    async run(...args) {
      return requireSuccess(args, await start(args).ended)
    },
    start(t, ...args) {
      const running = start(args)
      t.after(async () => {
        running.child.kill('SIGTERM')
        requireSuccess(args, await running.ended)
      })
      return running
    },
  }
}

function requireSuccess(args: readonly string[], { code, signal, stdout, stderr }: Ended): string {
  const what = `rollcall ${args.join(' ')} ended with ${code ?? signal}:\n${stdout}${stderr}`
  assert.doesNotMatch(stderr, BUG, what)
  assert.equal(code, 0, what)
  return stdout
}

/** What a new user tries first: the usage, a list, DNS, and an agent with a status page. */
export function checkFirstSteps(command: Command): void {
  const shell = openShell(command)

  it('prints its help and its version', async () => {
    assert.match(await shell.run('--help'), /^Usage: rollcall /)
    assert.equal(await shell.run('--version'), `${manifest.version}\n`)
  })

  it('prints the JSON Schema of its config', async () => {
    const { properties } = JSON.parse(await shell.run('schema'))
    assert.ok('topologies' in properties)
  })

  it('writes the manifests for Kubernetes, with its package or the reason why it cannot', async () => {
    const printed = await shell.run('init', 'kubernetes', '--app', 'shop')
    assert.match(printed, /^wrote rollcall\/statefulset\.yaml$/m)
    const tarball = /^wrote rollcall\/rollcall-\d[\w.-]+-[0-9a-f]{12}\.tgz$/m
    assert.match(printed, command.isAlone ? /^Cannot write \S+\.tgz: .*single executable/m : tarball)
  })

  it('looks up a static list and DNS', async (t) => {
    const server = await serveNames(t, '10.0.0.2')
    const dns = { query: 'web.test.', types: ['A'], basename: 'app', server }
    const found = await lookAt(shell, [{ static: { nodes: ['app@10.0.0.1'] } }, { dns }])
    assert.deepEqual(found, { static: ['app@10.0.0.1'], dns: ['app@10.0.0.2'] })
  })

  it('loads plugins from beside the config, in each form in which packages are published', async (t) => {
    const top = await temporaryDirectory()
    t.after(() => top.remove())
    const directory = await writePluginPackages(top.path)
    const sources = PLUGIN_SPECIFIERS.map((name) => ({ [name]: { nodes: ['app@10.0.0.1'] } }))
    await writeTree(directory, { 'rollcall.yaml': { topologies: { web: { sources } } } })
    assert.deepEqual(
      await lookWith(shell, join(directory, 'rollcall.yaml')),
      Object.fromEntries(PLUGIN_SPECIFIERS.map((name) => [name, ['app@10.0.0.1']])),
    )
  })

  it('runs an agent that shows its health, its plan and its metrics', async (t) => {
    const config = await shell.write('agent.yaml', ALONE)
    const url = await statusUrl(shell.start(t, 'agent', '--config', config))
    assert.match(await (await fetch(`${url}/healthz`)).text(), /^\{"status":"ok"/)
    await until('a plan', async () => (await planAt(url)).topologies['web']?.formed === true)
    assert.equal((await fetch(`${url}/readyz`)).status, 200)
    assert.match(await (await fetch(`${url}/metrics`)).text(), /^rollcall_formed\{topology="web"\} 1$/m)
  })
}

/** The nodes that each of these sources lists, by the source's id. Every source must respond. */
export async function lookAt(
  shell: Shell,
  sources: readonly (string | object)[],
): Promise<Readonly<Record<string, string[]>>> {
  return await lookWith(
    shell,
    await shell.write('look.yaml', { topologies: { web: { sources: sources.map(withLongTimeout) } } }),
  )
}

/** On a busy machine, loading the code of other sources can take all of a default timeout. */
export function withLongTimeout(source: string | object): string | object {
  if (typeof source === 'string') return source
  const [[kind, options]] = Object.entries(source)
  return knownKeys(sourceSchemas[kind]).includes('timeout')
    ? { [kind]: { timeout: `${HANG_MS}ms`, ...options } }
    : source
}

async function lookWith(shell: Shell, config: string): Promise<Readonly<Record<string, string[]>>> {
  const { observations } = JSON.parse(await shell.run('look', '--json', '--config', config)) as {
    observations: { source: string; members: { node: string }[] }[]
  }
  return Object.fromEntries(observations.map(({ source, members }) => [source, members.map(({ node }) => node)]))
}

/** The address of an agent's status, from its log. */
export async function statusUrl(agent: Running): Promise<string> {
  const [, url = ''] = await agent.says(/"url":"(http:[^"]+)"/)
  return url
}

/** The agent's current plan. Throws if there is none yet. */
export async function planAt(url: string): Promise<StatusPlan> {
  const response = await fetch(`${url}/v1/plan`)
  if (!response.ok) throw new Error(`No plan: HTTP ${response.status}: ${await response.text()}`)
  return (await response.json()) as StatusPlan
}

/** A nameserver on the loopback that responds to every query with one address. */
export async function serveNames(t: TestContext, data: string): Promise<string> {
  const socket = createSocket('udp4')
  t.after(() => socket.close())
  socket.on('message', (packet, { port, address }) => {
    const { id = 0, questions = [] } = decode(packet)
    const answers = questions.map(({ name }) => ({ type: 'A' as const, class: 'IN' as const, name, ttl: 60, data }))
    socket.send(encode({ type: 'response', id, flags: 128, questions, answers }), port, address)
  })
  socket.bind(0, '127.0.0.1')
  await once(socket, 'listening')
  return `udp://127.0.0.1:${socket.address().port}`
}
