// V8 compiles a function at its first call, which makes a Worker's first request several times as expensive as a later
// one. Cloudflare's free plan allows a request 10 ms of CPU time, but has a separate and much higher limit for loading
// the module. So the module runs the code of a plan request once, on example data, and keeps nothing.
//
// While a module loads, workerd forbids I/O, streams, timers and random values. That rules out a real plan request.
import { decode, encode, RECURSION_AVAILABLE } from 'dns-packet'
import { defaultPolicy as policy } from '../../../core/model/policy.ts'
import { nextRequest } from '../../../core/plan/next-request.ts'
import { planWithPeers } from '../../../core/plan/plan.ts'
import { stateSchema } from '../../../core/plan/state-schema.ts'
import { membersOf, readResponse } from '../../../core/sources/dns.ts'
import { outcomeOf } from '../../../core/sources/outcome.ts'
import { planRequestSchema } from '../../api/plan-request.ts'
import { planText } from '../../http/plain-text.ts'
import { createEdgeApp, type EdgeOptions } from '../edge-app.ts'

const CONFIG = {
  topologies: { web: { sources: [{ dns: { query: 'a.test', basename: 'a' } }] }, empty: { sources: [] } },
  auth: 'none',
  log: { level: 'silent' },
}

/** Compiles the code that validates a config, routes a request and makes a plan. It queries no source. */
export function warmUp(options: EdgeOptions): void {
  const app = createEdgeApp({ ROLLCALL_CONFIG: JSON.stringify(CONFIG) }, options)
  // With these headers, the response needs no random id and no body.
  void app.request('/v1/topologies/empty/members', { headers: { 'x-request-id': '1', 'if-none-match': '*' } })

  const question = { name: 'a.test', type: 'A' } as const
  const response = encode({
    type: 'response',
    flags: RECURSION_AVAILABLE,
    questions: [question],
    answers: [{ ...question, data: '10.0.0.2' }],
  })
  const result = readResponse(question, decode(response), '')
  const outcome = outcomeOf(membersOf('a', result))

  const { self } = planRequestSchema.parse({ self: 'a@10.0.0.1', connected: [] })
  const observation = { source: 'dns', at: 0, ...outcome }
  const web = { intervalMs: 1, policy, sources: ['dns'], observations: [observation] }
  const { plan, peers, outlook } = planWithPeers(undefined, { self, now: 0, links: [], topologies: { web } })
  const next = nextRequest(plan, outlook(), { topology: web, askedAt: 0 })
  planText(plan, { ...web, peers: peers(), outlook: outlook(), next, delisted: [], dropped: [], revision: '' })
  stateSchema.safeParse(plan.state)
}
