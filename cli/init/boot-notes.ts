import type { NodeName } from '../../core/model/node-name.ts'
import { bootFlags } from '../shared/boot-flags.ts'

/** Says how the nodes call these controllers at boot. */
export function bootNotes(names: readonly NodeName[]): string[] {
  return [
    'To have peers before your application starts, add these lines to rel/vm.args.eex, with all their quotes:',
    ...bootFlags(names).map((line) => `  ${line}`),
    'Without them, a node is connected after it has started.',
  ]
}
