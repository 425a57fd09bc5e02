import { runRound } from '../../agent/once.ts'
import { type CommonOptions, loadAgentConfig, refuseMember } from '../shared/load-config.ts'

/** Runs one round, and writes the state. Throws `not_formed` with the causes if the cluster is not formed afterwards. */
export async function once(options: CommonOptions & { state?: string }): Promise<number> {
  const { config, log } = await loadAgentConfig(options)
  refuseMember(config, { file: options.config, command: 'once' })
  await runRound({ ...config, agent: { ...config.agent, state: options.state ?? config.agent.state } }, { log })
  return 0
}
