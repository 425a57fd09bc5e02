import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type AgentSeams, createAgent, type Distribution } from 'rollcall/agent'
import { defaultPolicy, parseConfig, plan, RollcallError, up } from 'rollcall/core'
import * as z from 'zod/mini'
import { freePort } from '../../../support/free-ports.ts'

// A program implements all 24 members of `Distribution`: once for a node, and once for a controller. The agents must use each of them.
const SELF = 'own@127.0.0.1'
const [CART, STOCK, CUT_OFF] = ['cart@127.0.0.1', 'stock@127.0.0.1', 'cut-off@127.0.0.1']

const uses = new Map<string, PromiseWithResolvers<void>>()
function useOf(member: string): PromiseWithResolvers<void> {
  const use = uses.get(member) ?? Promise.withResolvers()
  uses.set(member, use)
  return use
}

/** Reports that a member was used, and returns its result. */
function used<Result>(member: keyof Distribution, result: Result): Result {
  useOf(member).resolve()
  return result
}

async function untilUsed(...members: (keyof Distribution)[]): Promise<void> {
  for (const member of members) {
    const timer = setTimeout(() => useOf(member).reject(new Error(`The agent never used ${member}.`)), 120_000)
    await useOf(member).promise.finally(() => clearTimeout(timer))
  }
}

function createDistribution(isController: boolean): Required<Distribution> {
  const connected = new Set<string>()
  return {
    get self() {
      return used('self', SELF)
    },
    get names() {
      return used('names', 'erlang' as const)
    },
    list: async () => used('list', [...connected]),
    async connect(node, { signal }) {
      signal.throwIfAborted()
      if (node === CUT_OFF) throw new RollcallError('port_unreachable', `Cannot reach ${node}.`)
      used('connect', connected.add(node))
    },
    disconnect: async (node, { reason }) => void used('disconnect', reason === 'leaving' && connected.delete(node)),
    leave: async (members = []) => used('leave', members).forEach((node) => connected.delete(node)),
    async *changes(signal) {
      yield used('changes', { node: CART, up: true })
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
    },
    linksOf: async (nodes) => used('linksOf', nodes).map((node) => [...connected].filter((other) => other !== node)),
    farewells: () => used('farewells', {}),
    close: async () => used('close', undefined),

    get isNode() {
      return used('isNode', !isController)
    },
    get address() {
      return used('address', { host: '127.0.0.1', port: 9_100 })
    },
    stay: async () => used('stay', undefined),
    pairs: {
      exchange: async ({ apart }) => (apart.includes(CUT_OFF) ? used('pairs', []) : []),
      listen() {},
      canMeet: async () => false,
      causeOf: () => undefined,
    },
    life: () => used('life', 1),

    get isController() {
      return used('isController', isController)
    },
    notePlan: ({ listed }) => (listed.has(CART) ? used('notePlan', undefined) : undefined),
    confirm: async () => used('confirm', undefined),
    oddNodes: () => used('oddNodes', { unlisted: ['stray@127.0.0.1'], hidden: [] }),
    creationOf: () => used('creationOf', 7),
    cookieLabelOf: (node) => used('cookieLabelOf', node === STOCK ? 'previous cookie' : undefined),
    trouble: () => used('trouble', undefined),
    awake: () => used('awake', new Set<string>()),
    answerBootCalls: async (rules) => used('answerBootCalls', assert.equal(rules.graceMs, defaultPolicy.grace)),
  }
}

/** Starts an agent. `get` reads a path of its HTTP server. */
async function startAgent(raw: { agent?: object; [key: string]: unknown }, seams: AgentSeams) {
  const listen = `127.0.0.1:${await freePort()}`
  const whole = { ...raw, node: SELF, agent: { ...raw.agent, listen }, log: { level: 'silent' } }
  const agent = createAgent(parseConfig(whole, { file: 'distribution.ts', env: {} }), seams)
  await agent.start()
  const get = async (path: string) => (await (await fetch(`http://${listen}${path}`)).json()) as Record<string, unknown>
  return { agent, get }
}

// A node.
let stockStatus: 'up' | 'leaving' = 'up'
const addresses: unknown[] = []
const node = await startAgent(
  { topologies: { shop: { interval: '100ms', sources: [{ static: { nodes: [] } }] } } },
  {
    distribution: createDistribution(false),
    loadSource: async () => ({
      options: z.unknown(),
      async look(_options, { source, now, address }) {
        addresses.push(address?.())
        const members = [up(SELF), up(CART), up(CUT_OFF), { node: STOCK, status: stockStatus }]
        return { source, at: now(), outcome: 'complete', members }
      },
    }),
  },
)
try {
  assert.deepEqual((await node.agent.discover()).connected.toSorted(), [CART, STOCK])
  assert.deepEqual(addresses[0], { host: '127.0.0.1', port: 9_100 })
  await node.get('/v1/mesh')
  await untilUsed('self', 'names', 'list', 'connect', 'changes', 'linksOf', 'farewells', 'stay', 'pairs')
  stockStatus = 'leaving'
  await untilUsed('disconnect')
} finally {
  await node.agent.stop()
}
await untilUsed('isNode', 'address', 'life', 'leave', 'close')

// A controller whose source has no basename. Its epmd port is closed, so it knows the nodes only from the state of an earlier run.
const directory = await mkdtemp(join(tmpdir(), 'rollcall-released-'))
const observation = { source: 'dns', at: Date.now() - 1, outcome: 'complete' as const, members: [up(CART), up(STOCK)] }
const shop = { sources: ['dns'], intervalMs: 5_000, policy: defaultPolicy, observations: [observation] }
const { state } = plan(undefined, { self: SELF, now: observation.at, links: [CART, STOCK], topologies: { shop } })
await writeFile(join(directory, 'state.json'), JSON.stringify(state))
const controller = await startAgent(
  {
    distribution: { beam: { mode: 'controller', cookie: 'correct-horse', boot: 'boot@127.0.0.1', epmd: { port: 1 } } },
    topologies: { shop: { sources: [{ dns: { query: 'shop.internal' } }] } },
    agent: { state: join(directory, 'state.json') },
  },
  {
    distribution: createDistribution(true),
    loadSource: async () => ({
      options: z.unknown(),
      async look(options, { source, now }) {
        const { basename } = options as { basename: string }
        return { source, at: now(), outcome: 'complete', members: [up(`${basename}@127.0.0.1`)] }
      },
    }),
  },
)
try {
  assert.deepEqual((await controller.agent.discover()).connected.toSorted(), [CART, STOCK])
  const groups = controller.agent.plan()?.groups?.map(({ name }) => name)
  assert.deepEqual(groups, ['cart', 'stock (previous cookie)'])
  assert.deepEqual(await controller.get(`/readyz/${CART}`), { status: 'ready', node: CART })
  assert.deepEqual((await controller.get('/v1/status'))['unlisted'], ['stray@127.0.0.1'])
  await untilUsed('isController', 'notePlan', 'confirm', 'oddNodes', 'creationOf', 'cookieLabelOf', 'trouble', 'awake')
  await untilUsed('answerBootCalls')
} finally {
  await controller.agent.stop()
  await rm(directory, { recursive: true })
}
assert.deepEqual([...uses.keys()].toSorted(), Object.keys(createDistribution(true)).toSorted())
assert.equal(uses.size, 24)
