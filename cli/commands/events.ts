import type { IncomingMessage } from 'node:http'
import { printableJson } from '../../core/common/excerpt.ts'
import type { RecentEvent } from '../../agent/loop/events.ts'
import { type CommonOptions, loadControlConfig } from '../shared/load-config.ts'
import { printLines, writeStdout } from '../shared/print.ts'
import { requestReport } from '../shared/running-agent.ts'
import { describeEvent } from './status.ts'

/** Prints each event of the running agent from now on, one per line, until Ctrl-C or until the agent stops. */
export async function events(options: CommonOptions): Promise<number> {
  const config = await loadControlConfig(options)
  const response = await requestReport('/v1/events', { config, file: options.config })
  for await (const line of linesOf(response)) {
    if (options.json) writeStdout(`${printableJson(line)}\n`)
    else printLines([describeLine(JSON.parse(line) as RecentEvent)])
  }
  return 0
}

async function* linesOf(response: IncomingMessage): AsyncGenerator<string> {
  let rest = ''
  try {
    for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
      const lines = `${rest}${chunk}`.split('\n')
      rest = lines.pop() ?? ''
      yield* lines
    }
  } catch (error) {
    // An agent that stops closes its connections. That ends the stream, and is not an error.
    if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET') throw error
  }
}

function describeLine(event: RecentEvent): string {
  return `${new Date(event.at).toISOString()}  ${describeEvent(event)}`
}
