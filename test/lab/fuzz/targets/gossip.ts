import assert from 'node:assert/strict'
import { heartbeatOf, createLibclusterWire } from '../../../../agent/plugins/gossip/libcluster.ts'
import { createRollcallWire } from '../../../../agent/plugins/gossip/wire.ts'
import { isNodeName } from '../../../../core/model/node-name.ts'
import { createHeartbeatTable } from '../../../../core/sources/gossip.ts'
import type { Target } from '../target.ts'

const node = 'app@10.0.0.1'
const NOW = 1_700_000_000_000
const LIMIT = 50
const secret = 'secret'
const wires = {
  sealed: createRollcallWire({ secret, cluster: 'shop' }),
  libcluster: createLibclusterWire({}),
  encrypted: createLibclusterWire({ secret }),
}

/** Gossip datagrams: each is a node's heartbeat or is refused, in each format, and the list of known nodes has a limit. */
export function gossipTarget(): Target {
  const heartbeats = (['up', 'leaving'] as const).map((status) => ({ node, status, stamp: { at: NOW, sequence: 1 } }))
  const nodes = createHeartbeatTable({ heardMs: 60_000, limit: LIMIT })
  let now = NOW
  let beatsHeard = 0
  return {
    seeds: [
      ...Object.values(wires).flatMap((wire) => heartbeats.flatMap((heartbeat) => wire.encode(heartbeat) ?? [])),
      heartbeatOf(node, 'latin1'),
    ],
    words: ['"leaving"', '"up"', `${NOW + 300_001}`, '"cluster":"shop"', 'heartbeat::', 'rollcall', '1e999', '\\u0000'],
    inputs: 16_000,

    run(input) {
      now += input.length % 7 === 0 ? -1_000 : 250
      for (const [name, wire] of Object.entries(wires)) {
        const heard = wire.decode(input)
        if ('refused' in heard) continue
        const { heartbeat } = heard
        assert.ok(isNodeName(heartbeat.node))
        const { stamp } = heartbeat
        if (stamp !== undefined) assert.ok(Number.isSafeInteger(stamp.at) && Number.isSafeInteger(stamp.sequence))
        const again = wire.encode({ stamp: { at: now, sequence: 0 }, ...heartbeat })
        if (again !== undefined) assert.deepEqual(wire.decode(again), heard, name)
        nodes.note(heartbeat, now)
        beatsHeard++
      }
      assert.ok(nodes.members(now).length <= LIMIT)
      nodes.sweep(now)
    },

    checkReach() {
      assert.ok(beatsHeard > 0)
    },
  }
}
