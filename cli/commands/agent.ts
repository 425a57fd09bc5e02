import { resolve } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { createAgent } from '../../agent/agent.ts'
import { VERSION } from '../../runtime/version.ts'
import { findControl } from '../shared/find-control.ts'
import { type CommonOptions, openToDial } from '../shared/load-config.ts'
import { untilSignal } from '../shared/signal.ts'

const NO_CONTROL =
  '[agent] expected a folder of this user for the control socket, got none: rollcall leave cannot reach this agent; set agent.control'

/** Keeps this node in its mesh until SIGINT or SIGTERM. */
export async function agent(given: CommonOptions): Promise<number> {
  // V8 otherwise doubles the space for new objects when many nodes connect at once, and keeps it: 20 MB of 110 for 100 nodes.
  setFlagsFromString('--semi-space-growth-factor=1')
  // It also lets the heap grow to four times the live data before it collects, and keeps those pages: another 30 MB.
  setFlagsFromString('--heap-growing-percent=50')
  const { config, log } = await openToDial(given)
  const sources = Object.entries(config.topologies).map(([name, { sources }]) => [name, sources.map(({ id }) => id)])
  const { node } = config
  log.info(
    { version: VERSION, node, config: resolve(given.config), topologies: Object.fromEntries(sources) },
    'the agent starts',
  )
  const signalled = untilSignal(log)
  const control = findControl(config, given.config, { makesFolder: true })
  if (control === undefined) log.warn({ type: 'control_failed' }, NO_CONTROL)
  const exports = wantsOtlp(process.env) && {
    exportMetrics: (await import('../../agent/status/otlp.ts')).exportMetrics,
  }
  const running = createAgent({ ...config, agent: { ...config.agent, control } }, { log, ...exports })
  try {
    await Promise.race([running.start(), signalled])
    await signalled
  } finally {
    await running.stop()
  }
  return 0
}

/** Whether the standard variables of OpenTelemetry ask for metrics. */
function wantsOtlp(env: NodeJS.ProcessEnv): boolean {
  const endpoint = env['OTEL_EXPORTER_OTLP_METRICS_ENDPOINT'] || env['OTEL_EXPORTER_OTLP_ENDPOINT']
  return Boolean(endpoint) && env['OTEL_METRICS_EXPORTER'] !== 'none' && env['OTEL_SDK_DISABLED'] !== 'true'
}
