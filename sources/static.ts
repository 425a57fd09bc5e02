import { type Member, up } from '../core/model/member.ts'
import { type StaticOptions, staticOptionsSchema } from '../core/sources/static.ts'
import { outcomeOf } from '../core/sources/outcome.ts'
import type { Source } from './source.ts'

/** Returns the nodes that the config lists, always `complete`. If a name occurs twice, the first entry counts, but `leaving` beats `up`. */
export const staticSource: Source<StaticOptions> = {
  options: staticOptionsSchema,
  async look({ nodes }, { source, now }) {
    const members = nodes.map((entry) => (typeof entry === 'string' ? up(entry) : (entry as Member)))
    return {
      source,
      at: now(),
      ...outcomeOf({ members, warnings: [], emptyReasons: [{ reason: 'the config lists no node' }] }),
    }
  },
}
