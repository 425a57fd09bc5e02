import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import * as z from 'zod/mini'
import { openSource } from '../../../agent/plugins/open.ts'
import { type Observation, up } from '../../../core/model/member.ts'
import type { Source } from '../../../sources/source.ts'
import { errorOf, nodesOf } from '../../support/observations.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }

/** A source that hears these nodes one after the other, and then none until it is stopped. */
function hearing(...nodes: string[]): Source<unknown> {
  return {
    options: z.unknown(),
    async *watch(_options, { source, now, signal }) {
      const heard: string[] = []
      for (const node of nodes) {
        heard.push(node)
        yield { source, at: now(), outcome: 'partial', reason: 'only heard', members: heard.map(up) }
      }
      if (!signal.aborted) await once(signal, 'abort')
    },
  }
}

async function look(source: Source<unknown>, listenMs?: number): Promise<Observation> {
  const config = { id: 'gossip', kind: 'static', options: {} } as const
  const load = () => Promise.resolve(source)
  const opened = await openSource(config, { topology: 'web', intervalMs: 0, log, load, listenMs })
  return await opened.look(new AbortController().signal)
}

describe('a lookup of a watch-only source', () => {
  it('gives the last nodes that it heard in its time', async () => {
    assert.deepEqual(nodesOf(await look(hearing('a@h', 'b@h'), 20)), ['a@h', 'b@h'])
  })

  it('gives the first observation if it has no time', async () => {
    assert.deepEqual(nodesOf(await look(hearing('a@h', 'b@h'))), ['a@h'])
  })

  it('fails if it hears nothing, because silence is not a response', async () => {
    const observation = await look(hearing(), 20)
    assert.equal(errorOf(observation).code, 'nothing_heard')
  })
})
