import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createClient } from '../../../../clients/typescript/client.ts'
import type { Plan } from '../../../../core/plan/types.ts'
import { membersDocumentSchema } from '../../../../core/protocol/documents.ts'
import { freePorts } from '../../../support/free-ports.ts'
import { isFull, itInFullRun } from '../../../support/suites.ts'
import { type Program, startProgram } from '../../../../demo/program.ts'
import { until } from '../../../support/until.ts'

// Nodes that only know each other through the registry of a function, each in its own process.
const HOST = '127.0.0.1'
const TTL_MS = 2_000
const ROOT = fileURLToPath(new URL('../../../..', import.meta.url))
// Not the package's bin: that is a parent process which does not forward signals.
const WRANGLER = join(ROOT, 'test/node_modules/wrangler/wrangler-dist/cli.js')
const NAMES = ['ada', 'bob', 'cyd', 'dee', 'eve']
const nodeOf = (name: string) => `${name}@${HOST}`

interface Node {
  readonly program: Program
  readonly listen: string
  readonly lines: Record<string, unknown>[]
}

/** The address of the function. */
interface Host {
  start(): Promise<void>
  stop(): Promise<void>
  /** Makes the function unreachable until `resume`. */
  pause(): Promise<void>
  resume(): Promise<void>
}

interface HostOptions {
  directory: string
  port: number
}

/** A function on Node, which stores the leases in its process. */
function onNode({ directory, port }: HostOptions): Host {
  const file = join(directory, 'function.yaml')
  let program: Program | undefined
  return {
    async start() {
      await writeFile(file, JSON.stringify({ ...functionConfig('memory'), auth: 'local' }))
      const { promise: serving, resolve } = Promise.withResolvers<void>()
      const onLog = ({ msg }: Record<string, unknown>) => msg === 'serving' && resolve()
      program = startProgram(['--config', file, 'serve', '--port', String(port)], { onLog })
      await serving
    },
    async stop() {
      await program?.stop()
    },
    async pause() {
      process.kill(program?.pid ?? 0, 'SIGSTOP')
    },
    async resume() {
      process.kill(program?.pid ?? 0, 'SIGCONT')
    },
  }
}

/** A function in workerd, whose Durable Object stores the leases on disk. */
function onWorkerd({ directory, port }: HostOptions): Host {
  let child: ChildProcess | undefined
  let output = ''
  const host: Host = {
    async start() {
      const file = join(directory, 'wrangler.json')
      await writeFile(
        file,
        JSON.stringify({
          name: 'rollcall',
          main: join(ROOT, 'functions/worker.ts'),
          compatibility_date: '2026-10-30',
          compatibility_flags: ['nodejs_compat'],
          durable_objects: { bindings: [{ name: 'REGISTRY', class_name: 'RegistryObject' }] },
          migrations: [{ tag: 'v1', new_sqlite_classes: ['RegistryObject'] }],
          vars: { ROLLCALL_CONFIG: JSON.stringify({ ...functionConfig('durable-object'), auth: 'none' }) },
        }),
      )
      const flags = [
        '--port',
        `${port}`,
        '--ip',
        HOST,
        '--inspector-port',
        '0',
        '--persist-to',
        join(directory, 'kept'),
      ]
      child = spawn(process.execPath, [WRANGLER, 'dev', '--config', file, ...flags], {
        stdio: ['ignore', 'pipe', 'pipe'],
        env: { ...process.env, CLOUDFLARE_CF_FETCH_ENABLED: 'false', WRANGLER_SEND_METRICS: 'false' },
      })
      for (const stream of [child.stdout, child.stderr]) {
        stream?.setEncoding('utf8').on('data', (text: string) => (output = (output + text).slice(-4_000)))
      }
      const isUp = async () => (await fetch(`http://${HOST}:${port}/healthz`)).ok
      await until('workerd to answer', isUp, { hint: () => output })
    },
    async stop() {
      if (child === undefined || child.exitCode !== null) return
      const ended = once(child, 'exit')
      child.kill('SIGTERM')
      await ended
    },
    pause: () => host.stop(),
    resume: () => host.start(),
  }
  return host
}

function functionConfig(store: string): object {
  const topologyOf = (ttl: string) => ({ interval: '500ms', sources: [{ registry: { ttl, store } }] })
  // A restart can take longer than a lease of `web`, but not than one of `lasting`.
  return { topologies: { web: topologyOf(`${TTL_MS}ms`), lasting: topologyOf('10m') } }
}

describeMesh('Node', { hostOf: onNode, survives: false })
// The contract tests have the same store on workerd.
if (isFull) describeMesh('workerd', { hostOf: onWorkerd, survives: true })

/** `survives`: whether the leases survive a restart of the host. */
function describeMesh(
  where: string,
  { hostOf, survives }: { hostOf: (options: HostOptions) => Host; survives: boolean },
): void {
  describe(`a mesh that uses only the registry, on ${where}`, { timeout: 300_000 }, () => {
    let directory: string
    let epmdPort: number
    let functionPort: number
    let nodePorts: number[]
    let host: Host
    const nodes = new Map<string, Node>()
    const programs: Program[] = []

    before(async () => {
      directory = await mkdtemp(join(tmpdir(), 'rollcall-registry-'))
      ;[epmdPort = 0, functionPort = 0, ...nodePorts] = await freePorts(2 + NAMES.length)
      host = hostOf({ directory, port: functionPort })
      await host.start()
      await Promise.all(NAMES.map(startNode))
    })

    after(async () => {
      await Promise.all(programs.map((program) => program.kill()))
      await host.stop()
      await rm(directory, { recursive: true, force: true })
    })

    function start(config: string, args: readonly string[], onLog: (entry: Record<string, unknown>) => void): Program {
      const program = startProgram(['--config', join(directory, `${config}.yaml`), ...args], { onLog })
      programs.push(program)
      return program
    }

    async function startNode(name: string): Promise<void> {
      const listen = `${HOST}:${nodePorts[NAMES.indexOf(name)]}`
      await writeFile(
        join(directory, `${name}.yaml`),
        `node: ${nodeOf(name)}
distribution: { beam: { mode: member, cookie: registry, epmd: { port: ${epmdPort} } } }
topologies:
  web:
    interval: 500ms
    # Late renewals make the source flap, and a dead node is then forgotten only after confirm.
    policy: { disconnect: absent, grace: 30s, confirm: 40s }
    sources: [ function: { url: "http://${HOST}:${functionPort}", register: { meta: { zone: a } }, timeout: 1s } ]
agent: { listen: "${listen}" }
`,
      )
      const lines: Record<string, unknown>[] = []
      nodes.set(name, { program: start(name, ['agent'], (line) => void lines.push(line)), listen, lines })
    }

    async function planOf(name: string): Promise<Omit<Plan, 'state'> & { links: string[] }> {
      const response = await fetch(`http://${nodes.get(name)?.listen}/v1/plan`)
      assert.equal(response.status, 200)
      return (await response.json()) as Plan & { links: string[] }
    }

    async function membersOf(topology: string) {
      const response = await fetch(`http://${HOST}:${functionPort}/v1/topologies/${topology}/members`)
      return membersDocumentSchema.parse(await response.json()).members
    }

    /** The listed nodes with their status. */
    async function listed(topology = 'web'): Promise<Record<string, string>> {
      const members = await membersOf(topology)
      return Object.fromEntries(members.map(({ node, status }) => [node, status]))
    }

    const hint = () =>
      [...nodes].map(([name, { lines }]) => `${name}: ${JSON.stringify(lines.slice(-10), undefined, 1)}`).join('\n')

    /** Waits until all nodes are listed, and returns that list. A node that renews late is missing for a moment. */
    async function allListed() {
      const all = NAMES.map(nodeOf).join()
      let members: Awaited<ReturnType<typeof membersOf>> = []
      const isComplete = async () => {
        members = await membersOf('web')
        return members.map(({ node }) => node).join() === all
      }
      await until(`a list of ${all}`, isComplete, { hint })
      return members
    }

    async function meshOf(names: readonly string[]): Promise<void> {
      for (const name of names) {
        const others = names.filter((other) => other !== name).map(nodeOf)
        await until(
          `${name} linked to ${others.join()}`,
          async () => (await planOf(name)).links.toSorted().join() === others.join(),
          { hint },
        )
      }
    }

    const lossesOf = (names: readonly string[]) =>
      names.flatMap((name) => nodes.get(name)?.lines.filter(({ type }) => type === 'nodedown') ?? [])

    /** Waits until all agents have had only this outcome for `ms`. */
    async function observe(outcome: string, ms: number): Promise<void> {
      let since: number | undefined
      await until(
        `${ms} ms of ${outcome} at each`,
        async () => {
          const plans = await Promise.all([...nodes.keys()].map(planOf))
          const isSo = plans.every(({ topologies }) => topologies['web']?.sources['function']?.outcome === outcome)
          since = isSo ? (since ?? performance.now()) : undefined
          return since !== undefined && performance.now() - since >= ms
        },
        { hint },
      )
    }

    test('forms, and each node registers its address and its data', async () => {
      await meshOf(NAMES)
      const members = await allListed()
      for (const { id, address, meta } of members) {
        assert.match(id ?? '', /^[0-9a-f-]{36}$/)
        assert.equal(address?.host, HOST)
        assert.deepEqual(meta, { zone: 'a' })
      }
    })

    itInFullRun(
      'a discovery function that is down for longer than a lease removes no node, and no node leaves afterwards',
      async () => {
        await host.pause()
        await observe('failed', 1.5 * TTL_MS)
        await host.resume()
        await observe('complete', 1.5 * TTL_MS)
        await allListed()
        assert.deepEqual(lossesOf(NAMES), [])
      },
    )

    test(`a function that starts again and has ${survives ? 'kept' : 'forgotten'} all leases removes no node`, async () => {
      // Nobody renews this lease, so only the store can bring it back.
      const client = createClient({ url: `http://${HOST}:${functionPort}`, topology: 'lasting' })
      await client.register({ node: nodeOf('fay'), id: 'once' })
      await host.stop()
      await host.start()
      assert.deepEqual(await listed('lasting'), survives ? { [nodeOf('fay')]: 'up' } : {})
      await observe('complete', 1.5 * TTL_MS)
      await allListed()
      assert.deepEqual(lossesOf(NAMES), [])
    })

    test('a killed node is in no list after its lease has ended', async (t) => {
      await nodes.get('eve')?.program.kill()
      const killedAt = performance.now()
      nodes.delete('eve')
      await until('eve is not listed', async () => !(nodeOf('eve') in (await listed())))
      t.diagnostic(
        `out of the list ${Math.round(performance.now() - killedAt)} ms after its end, of a lease of ${TTL_MS}`,
      )
      const rest = NAMES.slice(0, 4)
      await meshOf(rest)
      for (const name of rest) {
        await until(
          `${name} has forgotten eve`,
          async () => {
            const { connect, hold } = await planOf(name)
            return [...connect, ...hold].every(({ node }) => node !== nodeOf('eve'))
          },
          { hint },
        )
      }
    })

    test('a node that stops normally is shown as leaving at once, and comes back as a new incarnation', async () => {
      const { program } = nodes.get('dee') ?? assert.fail('expected dee')
      nodes.delete('dee')
      await program.stop()
      assert.equal((await listed())[nodeOf('dee')], 'leaving')
      await meshOf(NAMES.slice(0, 3))
      await startNode('dee')
      await meshOf(NAMES.slice(0, 4))
      await until('dee to be listed as up', async () => (await listed())[nodeOf('dee')] === 'up', { hint })
    })
  })
}
