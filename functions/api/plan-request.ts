import * as z from 'zod/mini'
import { nodeNameSchema } from '../../core/model/member-schema.ts'
import { isNodeName, type NodeName } from '../../core/model/node-name.ts'
import { type State } from '../../core/plan/state.ts'
import { parseStateWith, stateSchema } from '../../core/plan/state-schema.ts'
import { MAX_BODY_BYTES, readJsonBody } from '../http/json-body.ts'
import { problem } from '../http/problem.ts'
import { preferredReturn, type RequestContext } from './context.ts'
import { wantsText } from './middleware.ts'

/** A validated plan request. */
export interface PlanRequest {
  readonly self: NodeName
  readonly connected: readonly NodeName[]
  readonly ended: { node: NodeName; ok: boolean; code?: string | undefined }[]
  /** The age of each leave notice in ms, by node. */
  readonly farewells: Readonly<Record<NodeName, number>> | undefined
  readonly state: State | undefined
  /** The node's report, not yet validated. */
  readonly report: unknown
  /** An agent makes its own plans, and sends this request only for its report. */
  readonly isReportOnly: boolean
  readonly isText: boolean
}

// Five times the default `maxMembers`, because the list also has the connections of other topologies.
const MAX_NODES = 50_000

/** The schema for the body of `POST /v1/topologies/{t}/plan`. */
export const planRequestSchema = z.object({
  self: nodeNameSchema,
  /** The connected nodes. A node may also have connections with invalid node names, which are skipped. */
  connected: z.array(z.string()).check(z.maxLength(MAX_NODES)),
  /** The dials that ended since the last plan. */
  ended: z.optional(
    z
      .array(z.object({ node: nodeNameSchema, ok: z.boolean(), code: z.optional(z.string()) }))
      .check(z.maxLength(MAX_NODES)),
  ),
  /** The age of each leave notice in ms, by node. These nodes are not dialled. It is an age, not a timestamp, because clocks differ. */
  farewells: z.optional(z.record(z.string(), z.number())),
  /** The unchanged state from an earlier response, whatever JSON value that is. `null` means none. */
  state: z.optional(z.unknown()),
  /** It is validated separately, so that a bad one does not cost the node its plan. */
  report: z.optional(z.unknown()),
})

const BODY = {
  shape: '{ self, connected, ended?, farewells?, state?, report? }',
  maxBytes: MAX_BODY_BYTES,
  schema: planRequestSchema,
}

/** Reads the body and checks it. Throws `body_too_large`, `bad_body`, `bad_state` or `too_many_requests`. A large body waits in the fair queue. */
export async function readPlanRequest(
  c: RequestContext,
  waitInQueue: (bytes: number) => Promise<void>,
): Promise<PlanRequest> {
  const shortcuts = c.env?.shortcuts
  const body = await readJsonBody(c.req.raw, { waitInQueue, shortcuts, ...BODY })
  const { self, connected, ended = [], farewells, state, report } = body
  const known = parseStateWith(shortcuts?.compile(stateSchema) ?? stateSchema, state)
  if (known === undefined && state !== undefined && state !== null) {
    throw problem('bad_state', 'The state is not from an earlier plan. Send the next request without it.')
  }
  return {
    self,
    connected: connected.filter(isNodeName),
    ended,
    farewells,
    state: known,
    report,
    isReportOnly: preferredReturn(c) === 'minimal',
    isText: wantsText(c),
  }
}
