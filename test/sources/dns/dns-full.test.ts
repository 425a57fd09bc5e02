import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type DnsQuestion, dnsOptionsSchema, readResponse } from '../../../core/sources/dns.ts'
import { lookUp } from '../../../sources/dns/lookup.ts'
import { contextOf } from '../../support/observations.ts'

/** Looks up names with the same 8 addresses, of which a filter keeps some. The decision keeps nodes if both numbers are equal. */
async function listedAndMost(query: string[], kept: number) {
  const context = contextOf('dns', { self: 'app@10.0.0.1' })
  async function ask(question: DnsQuestion) {
    const answers = Array.from({ length: 8 }, (_, index) => ({ ...question, class: 'IN', data: `10.0.0.${index}` }))
    const reply = readResponse(question, { type: 'response', questions: [question], answers }, 'the test')
    return { ...reply, hosts: reply.hosts.slice(0, kept) }
  }
  const { members, most } = await lookUp(dnsOptionsSchema.parse({ query }), context, async () => ({ ask }))
  return [members?.length, most]
}

test('a response stays full if a filter leaves out some of its hosts', async () => {
  assert.deepEqual(await listedAndMost(['web.test'], 5), [5, 5])
})

test('a response stays full if another name has the same hosts', async () => {
  assert.deepEqual(await listedAndMost(['web.test', 'all.test'], 8), [8, 8])
})
