import type { Source } from '../../../sources/source.ts'
import { adaptPlugin } from '../adapter.ts'
import { rancherPlugin } from './plugin.ts'

/** The `rancher` plugin, ready to be opened. */
export const rancherSource: Source<unknown> = adaptPlugin(rancherPlugin)
