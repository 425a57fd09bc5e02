import type { Source } from '../../../sources/source.ts'
import { adaptPlugin } from '../adapter.ts'
import { createGossipPlugin, type GossipSeams } from './plugin.ts'

export type { GossipSeams }

/** The `gossip` plugin, ready to be opened. */
export function createGossipSource(seams: GossipSeams = {}): Source<unknown> {
  return adaptPlugin(createGossipPlugin(seams))
}
