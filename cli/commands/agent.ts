// `rollcall agent`: runs the agent of agent/agent.ts as a process. It adds what a library must not do: V8 flags, signal handlers and a default socket.
import { setFlagsFromString } from 'node:v8'
import { assembleAgent } from '../../agent/agent.ts'
import { VERSION } from '../../runtime/version.ts'
import { openConfigFile } from '../project/config-file.ts'
import { findControl } from '../remote/find-control.ts'
import { reloadAtHangup } from '../terminal/hangup.ts'
import type { CommonOptions } from '../project/load-config.ts'
import { untilSignal } from '../terminal/own-process.ts'

const NO_CONTROL =
  'cannot create a private directory for the control socket, so rollcall leave cannot reach this agent; set agent.control'

/** Runs a controller, a sidecar or a JavaScript node until SIGINT or SIGTERM. SIGHUP reloads its config. */
export async function agent(options: CommonOptions): Promise<number> {
  // V8 otherwise doubles the space for new objects when many nodes connect at once, and keeps it: 20 MB of 110 for 100 nodes.
  setFlagsFromString('--semi-space-growth-factor=1')
  // It also lets the heap grow to four times the live data before it collects, and keeps those pages: another 30 MB.
  setFlagsFromString('--heap-growing-percent=50')
  const { config, log, configFile } = await openConfigFile(options)
  const sources = Object.entries(config.topologies).map(([name, { sources }]) => [name, sources.map(({ id }) => id)])
  const { node } = config
  log.info(
    { version: VERSION, node, config: configFile.path, topologies: Object.fromEntries(sources) },
    'agent starting',
  )
  const signalled = untilSignal(log)
  const control = findControl(config, options.config, { createsDirectory: true })
  if (control === undefined) log.warn({ type: 'control_failed' }, NO_CONTROL)
  const exports = wantsOtlp(process.env) && {
    exportView: (await import('../../agent/status/otlp.ts')).exportOverOtlp,
  }
  const seams = { log, configFile, ...exports }
  const { agent: running, reload } = assembleAgent({ ...config, agent: { ...config.agent, control } }, seams)
  // The event `reload_failed` reports a refusal.
  reloadAtHangup(() => void reload().catch(() => undefined), log)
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
