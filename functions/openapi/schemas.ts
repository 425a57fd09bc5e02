// The JSON Schemas of the OpenAPI document, generated from the schemas that the code itself uses.
import * as z from 'zod/mini'
import { nodeNameSchema } from '../../core/model/member-schema.ts'
import { NODE_NAME } from '../../core/model/node-name.ts'
import {
  listedMemberSchema,
  membersDocumentSchema,
  problemSchema,
  registeredDocumentSchema,
} from '../../core/protocol/documents.ts'
import {
  acknowledgedDocumentSchema,
  healthDocumentSchema,
  planDocumentSchema,
  topologiesDocumentSchema,
} from '../../core/protocol/verdict-documents.ts'
import { reportSchema } from '../../core/health/report.ts'
import { stateSchema } from '../../core/plan/state-schema.ts'
import { LIMITS } from './limits.ts'
import { planRequestSchema } from '../api/plan-request.ts'
import { registrationSchema } from '../api/registry-routes.ts'

/** The keywords of a node name. The JSON Schema generator cannot translate a custom refinement. */
export const NAMED = { pattern: NODE_NAME.source, maxLength: 255 }

// A state from another version, or for a node name that is no longer valid, is accepted too. It is then
// discarded with an event.
const OTHER_STATE = {
  type: 'object',
  properties: { version: { type: 'number' }, self: { type: 'string' } },
  anyOf: [{ properties: { version: { not: { const: 1 } } } }, { properties: { self: { not: NAMED } } }],
}
const STATE = {
  description: 'The unchanged state of an earlier plan, or null for none. Discard it after a 400 or 413.',
  anyOf: [ref('State'), { ...OTHER_STATE, required: ['version', 'self'] }, { type: 'null' }],
}

const LEAVE_NOTICES = {
  description:
    'Leave notices: how many ms ago each node announced that it is leaving the cluster, unless it has since announced that it is staying. These nodes are not dialled.',
  type: 'object',
  additionalProperties: { type: 'number' },
}

/** Creates the schemas of the request and response bodies, by name. */
export function componentSchemas(): Record<string, object> {
  return {
    Topologies: schema(topologiesDocumentSchema),
    Member: schema(listedMemberSchema),
    Members: schema(membersDocumentSchema),
    Health: schema(healthDocumentSchema),
    Acknowledged: schema(acknowledgedDocumentSchema),
    Report: schema(reportSchema),
    PlanRequest: withReport(withState(schema(planRequestSchema))),
    Plan: schema(planDocumentSchema),
    // No pattern for node names: a stored state may have names that only an earlier version accepted.
    State: schema(stateSchema, {}),
    Registration: withReport(schema(registrationSchema)),
    Registered: schema(registeredDocumentSchema),
    Problem: schema(problemSchema),
  }
}

/** Refers to one of the {@link componentSchemas}. */
export function ref(name: string): object {
  return { $ref: `#/components/schemas/${name}` }
}

/** Describes `farewells` and `state` in full. The request schema leaves `state` to a later check. */
function withState({ properties, ...request }: { properties?: object }): object {
  return { ...request, properties: { ...properties, farewells: LEAVE_NOTICES, state: STATE } }
}

function withReport({ properties, ...request }: { properties?: object }): object {
  const description = `The node's connections, for the topology's health. A malformed report is ignored. ${LIMITS.report}`
  return { ...request, properties: { ...properties, report: { anyOf: [ref('Report'), {}], description } } }
}

function schema(type: z.ZodMiniType, names: object = NAMED): object {
  const { $schema: _, ...document } = z.toJSONSchema(type, {
    io: 'input',
    override({ zodSchema, jsonSchema }) {
      if (zodSchema === nodeNameSchema) Object.assign(jsonSchema, names)
    },
  })
  return document
}
