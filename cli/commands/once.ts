import { runRound } from '../../agent/once.ts'
import { recordErrors } from '../../agent/run/round-errors.ts'
import { type CommonOptions, loadAgentConfig, refuseMember } from '../project/load-config.ts'

/** Runs one round, and writes the state. Throws `not_formed` if the cluster is not formed, or an error was logged. */
export async function once(options: CommonOptions & { state?: string }): Promise<number> {
  const { config, log: stderr } = await loadAgentConfig(options)
  refuseMember(config, { file: options.config, command: 'once' })
  const log = recordErrors(stderr)
  await runRound({ ...config, agent: { ...config.agent, state: options.state ?? config.agent.state } }, { log })
  // A plugin's cleanup can still fail while the process ends.
  process.once('exit', () => {
    if (log.errorCodes.size > 0) process.exitCode = 1
  })
  return 0
}
