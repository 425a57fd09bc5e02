import type { ErrorInfo } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import type { UnexpectedNodes } from '../distributions/distribution.ts'

const SELF_UNLISTED = {
  code: 'not_listed',
  message: 'No source lists this node any more. If that lasts, it is removed like any other node.',
}

/** Describes each kind of unexpected node in one warning, for `status`, `doctor` and the page. */
export function describeUnexpectedNodes({
  unlisted = [],
  hidden = [],
  selfUnlisted = false,
}: Partial<UnexpectedNodes> & { selfUnlisted?: boolean } = {}): ErrorInfo[] {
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
  const others = warnings.filter(({ nodes }) => nodes.length > 0).map(({ code, message }) => ({ code, message }))
  return selfUnlisted ? [SELF_UNLISTED, ...others] : others
}
