// Opens the distribution that the config names. Each is imported on demand, so an agent loads only the one that it uses.
import { type Config, controllerOf } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { ControllerSeams } from '../controller/controller.ts'
import { driverOf } from '../distributions/adapter.ts'
import type { Driver, NodeDriver } from '../distributions/driver.ts'

/** The names of the topologies whose members are all connected to each other. */
export function fullMeshes(topologies: Config['topologies']): string[] {
  return Object.keys(topologies).filter((topology) => (topologies[topology]?.mesh ?? 'full') === 'full')
}

type OpeningOptions = Pick<
  ControllerSeams,
  'self' | 'log' | 'known' | 'addressOf' | 'settings' | 'cookies' | 'openSocket'
>

/** Opens the driver of the configured distribution. Throws `config` if the config has none. */
export async function openDriver(config: Config, options: OpeningOptions): Promise<Driver> {
  const beam = controllerOf(config)
  if (beam === undefined) return await openNodeDriver(config, options)
  const { createController } = await import('../controller/controller.ts')
  return createController(beam, { isDefaultName: config.isDefaultName ?? config.node === undefined, ...options })
}

/** Opens the driver of one node. Throws `config` if the config has none. */
async function openNodeDriver(
  { distribution, topologies }: Config,
  { self, log, addressOf }: OpeningOptions,
): Promise<NodeDriver> {
  if (distribution === undefined) {
    throw new RollcallError(
      'config',
      'Missing section "distribution". For Erlang or Elixir nodes add: distribution: { beam: { mode: controller, cookie: "${RELEASE_COOKIE}" } }',
    )
  }
  if ('beam' in distribution && distribution.beam.mode === 'member') {
    const { openMemberDriver } = await import('../distributions/member.ts')
    return await openMemberDriver(distribution.beam, { self, log })
  }
  if ('beam' in distribution) {
    const { createSidecar } = await import('../distributions/sidecar/sidecar.ts')
    return createSidecar(distribution.beam, {
      self,
      log,
      isPartial: fullMeshes(topologies).length < Object.keys(topologies).length,
    })
  }
  const { createExecDistribution } = await import('../distributions/exec.ts')
  return driverOf(createExecDistribution(distribution.exec, { self, addressOf }))
}
