import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createWorker, RegistryObject } from '../../../functions/worker-host.ts'
import { createStorage } from '../hosts/cloudflare/object-storage.ts'

// The requests of a node at rest. Each counts once for the Worker, and once for the object.
const NODE_PER_MINUTE = 5.7

for (const registries of [0, 1, 3]) {
  test(`an open status page costs no more than one node, with ${registries} of its topologies in objects`, async () => {
    const topologies = { fixed: { sources: [{ static: { nodes: ['a@h'] } }] } }
    for (let index = 0; index < registries; index++) {
      topologies[`web${index}`] = { sources: [{ registry: { store: 'durable-object' } }] }
    }
    let objectRequests = 0
    function fetch(request) {
      objectRequests++
      return new RegistryObject({ storage: createStorage() }, env).fetch(request)
    }
    const env = {
      ROLLCALL_CONFIG: JSON.stringify({ auth: 'none', log: { level: 'error' }, topologies }),
      REGISTRY: { idFromName: (name) => name, get: () => ({ fetch }) },
    }

    const response = await createWorker().fetch(new Request('http://function.test/'), env, { waitUntil() {} })
    const [, refreshMs] = /data-refresh-ms="(\d+)"/.exec(await response.text())
    const perMinute = (Math.max(1, objectRequests) * 60_000) / Number(refreshMs)
    assert.ok(perMinute <= NODE_PER_MINUTE, `${perMinute} requests a minute`)
    assert.ok(perMinute > NODE_PER_MINUTE * 0.8, `${perMinute} requests a minute: the page is needlessly slow`)
  })
}
