import type { NodeName } from '../../../core/model/node-name.ts'
import { CUT, LEFT } from './beam.ts'
import { answers } from './machine.ts'
import type { Monitor, World } from './world.ts'

/** What a run cost, with any algorithm. Times are in ms. */
export interface Metrics {
  /** Connections that a decision closed, directly or as a consequence, though both nodes ran, were listed and could reach each other. */
  wrongCuts: number
  /** For how long a connection was missing that should exist, or existed though it should not. */
  wrongMeshMs: number
  /** The time from the end of the last fault until the mesh was right and stayed right; Infinity if it was still wrong at the end. */
  convergeMs: number
  dials: number
  /** The number of dead, unlisted nodes that were still dialled in the last two minutes. */
  deadDialled: number
}

// In the first seconds the mesh is still starting.
const START_MS = 30_000
const SAMPLE_MS = 1_000
const LAST_MS = 120_000

/** Measures a run. Call `result` after the run. */
export function measure(world: World): Monitor & { readonly result: () => Metrics } {
  const { time, machines, platform, network, beam, scenario } = world
  let [wrongCuts, wrongMeshMs, dials, wrongAt] = [0, 0, 0, 0]
  const deadDialled = new Set<NodeName>()

  const isMember = (node: NodeName) => answers(machines.get(node)) && platform.entry(node)?.status === 'up'

  function isWrong(): boolean {
    const running = [...machines.values()].filter(answers).map(({ node }) => node)
    return running.some((node, index) => {
      const links = beam.links(node)
      return running.slice(index + 1).some((peer) => {
        if (isMember(node) && isMember(peer)) return network.isReachable(node, peer) && !links.has(peer)
        const isOut = [node, peer].some((each) => platform.entry(each) === undefined)
        return isOut && links.has(peer)
      })
    })
  }

  function sample(): void {
    if (time.now() > START_MS && isWrong()) {
      wrongMeshMs += SAMPLE_MS
      wrongAt = time.now()
    }
    time.after(SAMPLE_MS, sample)
  }

  time.after(SAMPLE_MS, sample)
  return {
    linkChanged(a, b, up, why) {
      const isDecided = why.includes(` ${CUT}`) || why.includes(` ${LEFT}`)
      if (!up && isDecided && isMember(a) && isMember(b) && network.isReachable(a, b)) wrongCuts++
    },

    dialled(_from, to) {
      dials++
      const isDead = machines.get(to)?.power !== 'up' && platform.entry(to) === undefined
      if (isDead && time.now() > scenario.durationMs - LAST_MS) deadDialled.add(to)
    },

    result() {
      const isStill = wrongAt > scenario.durationMs - 2 * SAMPLE_MS
      const calmAt = Math.min(world.calmSince(), scenario.durationMs)
      const convergeMs = isStill ? Infinity : Math.max(0, wrongAt - calmAt)
      return { wrongCuts, wrongMeshMs, convergeMs, dials, deadDialled: deadDialled.size }
    },
  }
}
