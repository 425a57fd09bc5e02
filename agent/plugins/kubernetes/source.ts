import type { Source } from '../../../sources/source.ts'
import { adaptPlugin } from '../adapter.ts'
import { createKubernetesPlugin, type KubernetesSeams } from './plugin.ts'

/** The `kubernetes` plugin, ready to be opened. */
export function createKubernetesSource(seams: KubernetesSeams = {}): Source<unknown> {
  return adaptPlugin(createKubernetesPlugin(seams), { clock: seams.clock })
}
