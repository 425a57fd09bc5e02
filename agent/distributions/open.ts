// Opens the distribution that the config names. Each is imported on demand, so an agent loads only the one that it uses.
import type { Config } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { ControllerSeams } from './controller/controller.ts'
import type { Distribution } from './distribution.ts'

/** The names of the topologies whose members are all connected to each other. */
export function fullMeshes(topologies: Config['topologies']): string[] {
  return Object.keys(topologies).filter((topology) => (topologies[topology]?.mesh ?? 'full') === 'full')
}

/** Opens the configured distribution. Throws `config` if the config has none. */
export async function openDistribution(
  { distribution, topologies, node, isDefaultName = node === undefined }: Config,
  {
    self,
    log,
    ...seams
  }: Pick<ControllerSeams, 'self' | 'log' | 'known' | 'addressOf' | 'naming' | 'cookies' | 'openSocket'>,
): Promise<Distribution> {
  if (distribution === undefined) {
    throw new RollcallError(
      'config',
      'Missing section "distribution". For Erlang or Elixir nodes add: distribution: { beam: { mode: controller, cookie: "${RELEASE_COOKIE}" } }',
    )
  }
  if ('beam' in distribution && distribution.beam.mode === 'member') {
    const { openMemberDistribution } = await import('./member.ts')
    return await openMemberDistribution(distribution.beam, { self, log })
  }
  if ('beam' in distribution && distribution.beam.mode === 'controller') {
    const { createController } = await import('./controller/controller.ts')
    return createController(distribution.beam, { self, isDefaultName, log, ...seams })
  }
  if ('beam' in distribution) {
    const { createSidecar } = await import('./sidecar/sidecar.ts')
    return createSidecar(distribution.beam, {
      self,
      log,
      isPartial: fullMeshes(topologies).length < Object.keys(topologies).length,
    })
  }
  const { createExecDistribution } = await import('./exec.ts')
  return createExecDistribution(distribution.exec, { self, addressOf: seams.addressOf })
}
