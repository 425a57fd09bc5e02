import { type Config, isController, parseConfig } from '../../core/config/config.ts'
import { configError } from '../../core/schema/errors.ts'
import type { ConfigOrigin } from '../../core/config/text/interpolation.ts'
import { requireNodes } from './require-nodes.ts'

// Each Lambda instance has a different host name, and an Erlang node keeps every name that it has seen as an atom.
const NAME = 'rollcall@lambda'

/** Validates the config of a controller on Lambda, and gives it a stable name. Throws `config` for any other kind of agent. */
export function parseScheduledConfig(raw: unknown, origin: ConfigOrigin): Config {
  const config = parseConfig(raw, origin)
  requireNodes(config.topologies)
  if (isController(config)) return { ...config, node: config.node ?? NAME, isDefaultName: config.node === undefined }
  const sentence = 'only a controller can run on Lambda, because no node runs there. Use beam with mode: controller.'
  throw configError(origin.file, ['distribution'], sentence)
}
