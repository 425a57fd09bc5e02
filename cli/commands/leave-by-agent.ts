// The fast path of `rollcall leave`. It runs in a preStop hook with little time, so main.ts tries it before loading the rest of the program. Keep its
// imports small: a test limits the size of this chunk.
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { controlPathOf } from '../../core/config/control-path.ts'
import { interpolate } from '../../core/config/text/interpolation.ts'
import { sendCommand } from '../../agent/server/control-client.ts'
import { findConfig } from '../../agent/config/find.ts'
import { printError, printWarning } from '../terminal/print.ts'

interface LeaveOptions {
  readonly config: string
  readonly debug: boolean
}

/**
 * Runs `rollcall leave` through the running agent and returns the exit code. It reads only `agent.control` and `agent.state` in the config.
 * Returns undefined if no agent responds there, or if it cannot parse the arguments or the config. The caller then runs the full command.
 */
export async function leaveByAgent(args: readonly string[]): Promise<number | undefined> {
  const options = parseLeave(args)
  const control = options && (await findControl(options.config))
  if (options === undefined || control === undefined) return undefined
  try {
    const result = await sendCommand(control, 'leave')
    printWarning(result)
    return result === undefined ? undefined : 0
  } catch (error) {
    return printError(error, options)
  }
}

function parseLeave(args: readonly string[]): LeaveOptions | undefined {
  const flags = {
    config: { type: 'string', default: findConfig() },
    debug: { type: 'boolean', default: false },
  } as const
  try {
    const { values, positionals } = parseArgs({ args: [...args], options: flags, allowPositionals: true })
    return positionals.length === 1 && positionals[0] === 'leave' ? values : undefined
  } catch {
    return undefined // the full command reports the mistake
  }
}

async function findControl(file: string): Promise<string | undefined> {
  try {
    const text = readFileSync(file, 'utf8')
    const config = text.startsWith('{')
      ? JSON.parse(text)
      : (await import('../../agent/config/yaml.ts')).parseYaml(text, file)
    const { control, state } = config?.agent ?? {}
    const path = controlPathOf(interpolate({ control, state }, { file, env: process.env }) as { control?: string })
    return typeof path === 'string' && path !== '' ? path : undefined
  } catch {
    return undefined // the full command reports a mistake in the config
  }
}
