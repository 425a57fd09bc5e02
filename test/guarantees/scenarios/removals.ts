// The sources drop a node that still runs.
import type { Scenario } from '../scenario.ts'

const COMMON = {
  alsoTalking: true,
  isTestOnly: true,
  policy: { disconnect: 'absent', grace: '15s' },
}

// The long delay takes at least ten responses. A cache delays the first, and the last has yet to be acted on.
const LONG_DELAY_LOOKUPS = 14
// On Workers and Lambda, a node at rest learns of the omission only from its next plan, up to a minute later.
const IDLE_LOOKUPS = 12

export const REMOVALS: readonly Scenario[] = [
  {
    name: 'a source omits a healthy node for longer than the long delay',
    isTestOnly: true,
    // Three nodes always wait for the long delay.
    nodes: [1, 2, 3],
    policy: { grace: '15s', confirm: '15s' },
    cronInterval: '5s',
    async run(cluster, expect) {
      await expect.fine(1)
      await expect.rounds(2)
      await cluster.delist(3)
      if (cluster.deployment.platform?.onDemandInstances) await expect.spacedRounds(IDLE_LOOKUPS)
      await expect.spacedRounds(LONG_DELAY_LOOKUPS)
      await expect.noHarm()
      await expect.fine(1)
      await expect.namedAsDelisted(3)
      await expect.ready(3)
      await expect.recovery(() => cluster.start(4))
      await expect.ready(4)
      await expect.noHarm()
    },
  },
  delisted('delisted node that keeps running', 'boot'),
  delisted('delisted node without rollcall', 'bootPassive'),
  {
    ...COMMON,
    name: 'delisted node that drains',
    nodes: [1, 2, 3, 4, 5],
    policy: { ...COMMON.policy, budget: 0.5 },
    async run(cluster, expect) {
      await expect.fine(1)
      const finish = await cluster.drain(4)
      await cluster.delist(4)
      await expect.rounds(2)
      // The removal of a node that was delisted later shows that the delay has passed.
      await cluster.delist(5)
      await expect.removed(5)
      await expect.noHarm([1, 2, 3, 4])
      await finish()
    },
  },
]

function delisted(name: string, start: 'boot' | 'bootPassive'): Scenario {
  return {
    ...COMMON,
    name,
    nodes: [1, 2, 3],
    async run(cluster, expect, { isCentral }) {
      const { talks } = cluster.options
      await cluster.list(4)
      // A node is removed only if a plan has seen it listed, and the function may have cached the list.
      if (cluster.deployment.platform?.onDemandInstances) await expect.rounds(2)
      await expect.recovery(() => cluster[start](4))
      await expect.rounds(2)
      await cluster.delist(4)
      await expect.removed(4)
      for (let times = 0; times < 3; times++) await expect.rounds(2)
      // A peer that has yet to remove a passive node redials it. `global` can then connect it to a peer that has
      // already forgotten it, where it stays: see "Nodes that are reconnected" in docs/removal.md.
      const mayReturn = cluster.isPassive(4) && !isCentral && !talks
      if (!mayReturn) await expect.mesh(talks ? [1, 2, 3, 4] : [1, 2, 3])
      // Unless an agent runs beside the node, each peer evicts it in its own time, and redials it until then.
      const isUnattended = cluster.isPassive(4) || cluster.deployment.runJobs !== undefined
      const removers =
        isUnattended && !isCentral ? cluster.nodes().filter((host) => !cluster.isPassive(host)).length : 1
      await expect.nodedowns(4, { atMost: talks ? removers + 1 : removers })
      await expect.noHarm([1, 2, 3])
      await expect.recovery(() => cluster.list(4))
      await expect.ready(1)
    },
  }
}
