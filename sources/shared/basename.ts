import { RollcallError } from '../../core/common/error.ts'
import { basenameOf } from '../../core/model/node-name.ts'
import type { SourceContext } from '../source.ts'

/**
 * Returns the part before the `@` for the node names that a source builds: the configured one, else that of this node. Throws
 * `config` if there is neither.
 */
export function basenameFor(
  chosen: string | undefined,
  { self, source }: Pick<SourceContext, 'self' | 'source'>,
): string {
  const basename = chosen ?? (self === undefined ? undefined : basenameOf(self))
  if (basename !== undefined) return basename
  throw new RollcallError(
    'config',
    `Source ${source} has no \`basename\`. Set it to the part of the node names before the @.`,
  )
}

/** As {@link basenameFor}, for a source that can list services. Those need none: `asService` names them. */
export function basenameOrService(
  { basename, port }: { readonly basename?: string | undefined; readonly port?: unknown },
  context: Pick<SourceContext, 'self' | 'source'>,
): string {
  return port === undefined ? basenameFor(basename, context) : 'service'
}
