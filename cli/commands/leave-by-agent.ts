import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { controlPathOf } from '../../core/config/control-path.ts'
import { interpolate } from '../../core/config/text/interpolation.ts'
import { sendCommand } from '../../agent/server/control-client.ts'
import { findConfig } from '../../agent/config/find.ts'
import { explain } from '../shared/print-error.ts'

interface Given {
  readonly config: string
  readonly debug: boolean
}

/**
 * Runs `rollcall leave` through the running agent and returns the exit code. It reads only `agent.control` and `agent.state` in the config.
 * Undefined if no agent answers there, or if it does not understand the arguments or the config: the caller then runs the whole command.
 */
export async function leaveByAgent(args: readonly string[]): Promise<number | undefined> {
  const given = parseLeave(args)
  const control = given && (await findControl(given.config))
  if (given === undefined || control === undefined) return undefined
  try {
    return (await sendCommand(control, 'leave')) === undefined ? undefined : 0
  } catch (error) {
    return explain(error, given)
  }
}

function parseLeave(args: readonly string[]): Given | undefined {
  const options = {
    config: { type: 'string', default: findConfig() },
    debug: { type: 'boolean', default: false },
  } as const
  try {
    const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true })
    return positionals.length === 1 && positionals[0] === 'leave' ? values : undefined
  } catch {
    return undefined // the whole command reports the mistake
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
    return undefined // the whole command reports a mistake in the config
  }
}
