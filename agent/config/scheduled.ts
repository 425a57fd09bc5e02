import { type Config, isController, parseConfig } from '../../core/config/config.ts'
import { configError } from '../../core/schema/errors.ts'
import type { ConfigOrigin } from '../../core/config/text/interpolation.ts'

// Each instance of Lambda has another host name, and an Erlang node keeps each name that it has seen as an atom.
const NAME = 'rollcall@lambda'

/** Validates the config of a controller on Lambda, and gives it a name that stays. Throws `config` for any other kind of agent. */
export function parseScheduledConfig(raw: unknown, origin: ConfigOrigin): Config {
  const config = parseConfig(raw, origin)
  if (isController(config)) return { ...config, node: config.node ?? NAME, isDefaultName: config.node === undefined }
  const got = config.distribution === undefined ? 'none' : 'another'
  const sentence = `expected beam with mode: controller, because no node runs on Lambda, got ${got}`
  throw configError(origin.file, ['distribution'], sentence)
}
