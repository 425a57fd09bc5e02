import { listNames } from '../../core/common/excerpt.ts'
import type { OddNodes } from '../distributions/distribution.ts'

/** Describes each kind of odd node in one warning, for `status`, `doctor` and the page. */
export function describeOddNodes({
  unlisted = [],
  hidden = [],
}: Partial<OddNodes> = {}): { code: string; message: string }[] {
  const warnings = [
    {
      code: 'not_listed',
      nodes: unlisted,
      message: `In the cluster, but not listed by any source: ${listNames(unlisted)}. rollcall leaves such a node alone. List it or stop it.`,
    },
    {
      code: 'node_hidden',
      nodes: hidden,
      message: `Running with -hidden: ${listNames(hidden)}. Other nodes do not have such a node in nodes(), global or pg.`,
    },
  ]
  return warnings.filter(({ nodes }) => nodes.length > 0).map(({ code, message }) => ({ code, message }))
}
