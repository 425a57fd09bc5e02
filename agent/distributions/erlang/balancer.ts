// Finds out whether an address is a load balancer, such as a Kubernetes Service that is not headless. One handshake cannot show that: the node looks
// misnamed, replaced or firewalled, and the usual advice would make things worse. So the same question is asked several times in a row.
//
// Invariant: a node that was replaced is never taken for a balancer. A replacement changes the answer once, and a balancer is reported only after two
// changes within a second, with no failed connection between them.
import { AnyCodeError } from '../../../core/common/error.ts'
import { listNames } from '../../../core/common/excerpt.ts'
import { basenameOf, hostOf, type NodeName, nodeName } from '../../../core/model/node-name.ts'
import { type DialOptions, identifyAt } from '../../../beam/dial.ts'
import { lookUpPort } from '../../../beam/epmd/client.ts'
import { createNode } from '../../../beam/node.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { withTimeout } from '../../../runtime/with-timeout.ts'

/** What to ask at an address. */
interface BalancerTarget extends Pick<DialOptions, 'tls' | 'signal' | 'openSocket'> {
  readonly host: string
  /** A port at which a node has sent its name. */
  readonly port?: number | undefined
  /** A basename that epmd has listed. Nodes usually differ in its port, which shows a balancer that forwards only epmd. */
  readonly epmd?: { readonly basename: string; readonly port: number | undefined } | undefined
}

/** Resolves with a message if different nodes answer at an address. Never rejects. */
export type BalancerCheck = (target: BalancerTarget) => Promise<string | undefined>

// A balancer that picks one of two nodes at random goes unnoticed in 1 of 170 checks.
const SAMPLES = 12
const CHECK_MS = 1_000
// A node that fails is dialled and scanned up to ten times a second. An address with one node is not checked that often.
const RECHECK_MS = 30_000
const ADVICE =
  "List the nodes' own addresses: use a headless Service (clusterIP: None) in Kubernetes, or tasks.<service> in Docker Swarm."

/** Creates the check for the agent `self`. Its handshakes end before the cookie, so they cause no `nodeup`. */
export function createBalancerCheck(self: NodeName, clock: Clock = systemClock): BalancerCheck {
  const checkedAt = new Map<string, number>()

  async function describeAnswers({ host, port, epmd, ...transport }: BalancerTarget): Promise<string | undefined> {
    if (port !== undefined) {
      const names = await sampleUntilChangedTwice(async (index) => {
        // A node rejects a handshake while it still has the last one under that name.
        const sampler = createNode(nodeName(`remsh-rollcall-sample-${index}`, hostOf(self)))
        return (await identifyAt({ host, port }, { ...transport, self: sampler })).name
      })
      if (names !== undefined) return listNames(names)
    }
    if (epmd === undefined) return undefined
    const ports = await sampleUntilChangedTwice(async () =>
      String(await lookUpPort(epmd.basename, { ...transport, host, port: epmd.port })),
    )
    return ports && `epmd lists ${epmd.basename} on ports ${listNames(ports)}`
  }

  return async (target) => {
    // The clock may have been set back.
    for (const [key, at] of checkedAt) if (Math.abs(clock.now() - at) >= RECHECK_MS) checkedAt.delete(key)
    const key = `${target.host} ${target.port} ${target.epmd?.basename}`
    if (checkedAt.has(key)) return undefined
    const limit = { ms: CHECK_MS, signal: target.signal, clock }
    const answers = await withTimeout(limit, (signal) => describeAnswers({ ...target, signal }))
    if (answers === undefined) return void checkedAt.set(key, clock.now())
    return `Different nodes answer at ${target.host} (${answers}), so it is probably a load balancer or a virtual IP. ${ADVICE}`
  }
}

/** The different answers, sorted. Undefined if a question fails or the answer changes less than twice. */
async function sampleUntilChangedTwice(ask: (index: number) => Promise<string>): Promise<string[] | undefined> {
  const runs: string[] = []
  for (let index = 0; index < SAMPLES; index++) {
    const answer = await ask(index).catch(() => undefined)
    if (answer === undefined) return undefined
    if (answer !== runs.at(-1)) runs.push(answer)
    if (runs.length > 2) return [...new Set(runs)].sort()
  }
  return undefined
}

/** Returns the error of a dial with the same code and a better message if the peer's address is a balancer. Returns any other error unchanged. */
export async function explainByBalancer(
  error: unknown,
  { peer, check, ...options }: Omit<DialOptions, 'self'> & { peer: NodeName; check: BalancerCheck },
): Promise<unknown> {
  if (!(error instanceof AnyCodeError)) return error
  const { answeredOn, isRegistered }: { answeredOn?: number; isRegistered?: boolean; code: string } = error
  if (answeredOn === undefined && !isRegistered) return error
  const { host = hostOf(peer), tls, signal, openSocket } = options
  const usesEpmd = options.port === undefined && options.epmd?.host === undefined
  const epmd = usesEpmd ? { basename: basenameOf(peer), port: options.epmd?.port } : undefined
  const message = await check({ host, port: answeredOn, epmd, tls, signal, openSocket })
  if (message === undefined) return error
  return Object.assign(new AnyCodeError(error.code, message, { cause: error.cause }), {
    isRegistered,
    isBalancer: true,
  })
}

/** Whether {@link explainByBalancer} found a balancer to be the cause of this error. */
export function isCausedByBalancer(error: unknown): boolean {
  return error instanceof Error && 'isBalancer' in error
}
