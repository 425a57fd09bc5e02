// The config file of `rollcall agent`, which a reload reads again.
import { resolve } from 'node:path'
import type { Config } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { Log, LogLevel } from '../../runtime/log.ts'
import { settingsNeedingRestart } from '../../agent/config/restart.ts'
import type { ConfigFile } from '../../agent/seams.ts'
import { type CommonOptions, loadAgentConfig } from './load-config.ts'

/** Reads the config for the first time. The log has the level of whichever config is in force. */
export async function openConfigFile(
  options: CommonOptions,
): Promise<{ config: Config; log: Log; configFile: ConfigFile }> {
  let current = await loadAgentConfig(options)
  const at = (level: LogLevel) => (fields: object, message: string) => current.log[level](fields, message)
  const configFile: ConfigFile = {
    path: resolve(options.config),
    differsFrom: (digest) => digest !== current.digest,
    async reload(apply) {
      const next = await loadAgentConfig(options)
      const settings = settingsNeedingRestart(current.config, next.config)
      if (settings.length > 0) {
        const fact = `${options.config}: a change of ${settings.join(', ')} needs a restart.`
        throw new RollcallError('config', `${fact} Restart the agent, or undo that change.`)
      }
      await apply(next.config)
      current = next
    },
  }
  const log = { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
  return { config: current.config, log, configFile }
}
