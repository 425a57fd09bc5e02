import * as z from 'zod/mini'
import { assembleAgent } from '../../../agent/agent.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { createController } from '../../../agent/controller/controller.ts'
import { type Driver, NO_CLUSTER_FINDINGS, type NodeDriver } from '../../../agent/distributions/driver.ts'
import { AnyCodeError } from '../../../core/common/error.ts'
import type { Observation } from '../../../core/model/member.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Source } from '../../../sources/source.ts'
import type { Log } from '../../../runtime/log.ts'
import type { DialEnd } from './beam.ts'
import { type AgentEnvironment, configOf } from './environment.ts'
import { watchCall, withFaults } from './operator.ts'

const SILENT: Log = { debug() {}, info() {}, warn() {}, error() {} }

/** Starts the real agent with a simulated clock, distribution and sources, and with the algorithm's `plan`. */
export function startAgent(environment: AgentEnvironment): void {
  const driver = controlled(environment) ?? nodeDriverOf(environment)
  const { agent, view } = assembleAgent(configOf(environment), {
    log: { ...SILENT, warn: (_fields, message) => environment.warned(message) },
    clock: clockOf(environment),
    driver: withFaults(driver, environment),
    loadSource: async ({ id }) => sourceOf(id, environment),
    plan: environment.decide,
  })
  // Do not handle a rejection: it must end the run, because no simulated part can fail. Do not stop the agent either: when its machine
  // stops, the agent waits forever, and the garbage collector removes it.
  void agent.start()
  // A command may fail, as when the node cannot leave in time. `watchCall` takes the rejection.
  environment.onOrder(() => void watchCall('leave command', agent.leave(), environment))
  const discover = () => void watchCall('discover command', agent.discover(), environment)
  environment.onControls({ view, discover, pause: () => agent.pause(), resume: () => agent.resume() })
}

function clockOf({ now, random, after }: AgentEnvironment): Clock {
  return {
    now,
    random,
    sleep(ms, signal) {
      if (ms <= 0 || signal.aborted) return Promise.resolve()
      const { promise, resolve } = Promise.withResolvers<void>()
      const cancel = ms === Infinity ? () => {} : after(ms, end)
      function end(): void {
        cancel()
        signal.removeEventListener('abort', end)
        resolve()
      }
      signal.addEventListener('abort', end)
      return promise
    },
  }
}

function sourceOf(id: string, environment: AgentEnvironment): Source<unknown> {
  return {
    options: z.unknown(),
    look: (_options, { signal }) =>
      new Promise<Observation>((resolve, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason), { once: true })
        environment.ask(id, (response) => {
          try {
            resolve(response())
          } catch (error) {
            reject(error)
          }
        })
      }),
  }
}

/** The real driver of a controller. Only its hidden connections, its boot listener and its cookie file are simulated. */
function controlled(environment: AgentEnvironment): Driver | undefined {
  const { self, controls, policy } = environment
  const seams = { self, clock: clockOf(environment), env: {}, minPeers: policy.minPeers, ...controls }
  if (controls === undefined) return undefined
  const controller = createController(
    { mode: 'controller', cookie: '', cookieFile: 'cookie', boot: 'boot@simulated' },
    seams,
  )
  void controller.answerBootCalls(controls.bootRules)
  return controller
}

function nodeDriverOf(environment: AgentEnvironment): NodeDriver {
  function done(act: (ended: DialEnd) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      act((error) => {
        if (error === undefined) resolve()
        else reject(new AnyCodeError(error.code, error.message, { retryAfterMs: error.retryAfterMs }))
      })
    })
  }
  const list = async () => environment.links()
  return {
    kind: 'node',
    self: environment.self,
    list,
    report: async () => ({ ...NO_CLUSTER_FINDINGS, connected: await list(), leaveNotices: environment.farewells() }),
    connect: (node) => done((ended) => environment.dial(node, ended)),
    disconnect: (node, { reason }) => done((ended) => environment.cut(node, reason, ended)),
    leave: async () => environment.leave(),
    stay: async () => environment.stay(),
    track: environment.notePlan,
    pairs: environment.pairs,
    linksOf: undefined,
    incarnation: () => undefined,
    changes: (signal) => changesOf(environment, signal),
    close: async () => {},
  }
}

async function* changesOf(
  { onLinks }: AgentEnvironment,
  signal: AbortSignal,
): AsyncGenerator<{ node: NodeName; up: boolean }> {
  const changes: { node: NodeName; up: boolean }[] = []
  let more = Promise.withResolvers<void>()
  const off = onLinks((node, up) => {
    changes.push({ node, up })
    more.resolve()
  })
  while (!signal.aborted) {
    yield* changes.splice(0)
    await more.promise
    more = Promise.withResolvers()
  }
  off()
}
