import { runRound } from '../../agent/once.ts'
import { type CommonOptions, openToDial, refuseMember } from '../shared/load-config.ts'

/** Runs one round, and writes the state. Throws `not_formed` with the causes if the mesh is not formed then. */
export async function once(given: CommonOptions & { state?: string }): Promise<number> {
  const { config, log } = await openToDial(given)
  refuseMember(config, { file: given.config, command: 'once' })
  await runRound({ ...config, agent: { ...config.agent, state: given.state ?? config.agent.state } }, { log })
  return 0
}
