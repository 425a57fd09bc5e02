import assert from 'node:assert/strict'
import { membersDocumentSchema, problemSchema } from '../../../core/protocol/documents.ts'
import type { AppOptions } from '../../../functions/api/app-options.ts'
import { buildApp } from '../../../functions/api/app.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { createClock, createMemoryLog, topologiesOf } from '../../support/scripted.ts'

export const MEMBERS = '/v1/topologies/web/members'

/** A function with a registry in memory, on a clock of the test. */
export function setUp({ policy = {}, interval = '5s', ...options }: Partial<AppOptions> & Setting = {}) {
  const clock = createClock()
  const log = createMemoryLog()
  const app = buildApp({
    topologies: topologiesOf({ web: { interval, sources: [{ registry: {} }], policy } }),
    auth: 'none',
    loaders: {},
    stores: { memory: openMemoryStore },
    now: clock.now,
    log,
    ...options,
  })
  const put = (node: string, body: unknown, headers = {}) =>
    app.request(`${MEMBERS}/${node}`, {
      method: 'PUT',
      body: typeof body === 'string' ? body : JSON.stringify(body),
      headers,
    })
  const members = async () => membersDocumentSchema.parse(await (await app.request(MEMBERS)).json()).members
  return { app, clock, log, put, members }
}

interface Setting {
  policy?: object
  interval?: string
}

/** The status and the code of a problem. */
export async function refusal(response: Response | Promise<Response>): Promise<[number, string]> {
  const { status, code, detail } = problemSchema.parse(await (await response).json())
  assert.match(detail, /^\S+ \S/)
  return [status, code]
}
