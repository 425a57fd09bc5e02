// The OpenTelemetry exporter. It pushes the same metrics that /metrics serves.
import { OTLPMetricExporter } from '@opentelemetry/exporter-metrics-otlp-proto'
import {
  detectResources,
  resourceAttributesEnvDetector,
  resourceFromAttributes,
  serviceNameEnvDetector,
} from '@opentelemetry/resources'
import { MeterProvider, PeriodicExportingMetricReader, type PushMetricExporter } from '@opentelemetry/sdk-metrics'
import { describeError } from '../../core/common/error.ts'
import { secretsOf, withoutSecrets } from '../../core/schema/redact.ts'
import { systemClock } from '../../runtime/clock.ts'
import { proxyIn, proxyVariable } from '../../runtime/http/proxy.ts'
import type { Log } from '../../runtime/log.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import { metricsOf } from './metrics.ts'
import type { StatusView } from './view.ts'
import { VERSION } from '../../runtime/version.ts'

const INTERVAL_MS = 60_000
// A collector that does not respond must not keep the agent from stopping.
const LAST_EXPORT_MS = 2_000

/**
 * Sends the metrics of an agent to an OpenTelemetry collector until `signal` aborts, and once more then. The standard variables say where and
 * how often: https://opentelemetry.io/docs/specs/otel/protocol/exporter/. Logs when the export starts failing and when it recovers.
 */
export async function exportOverOtlp(
  view: StatusView,
  { signal, log }: { signal: AbortSignal; log: Log },
): Promise<void> {
  const resource = resourceFromAttributes({
    'service.name': 'rollcall',
    'service.instance.id': view.snapshot().self,
  }).merge(detectResources({ detectors: [resourceAttributesEnvDetector, serviceNameEnvDetector] }))
  const exportIntervalMillis = Number(process.env['OTEL_METRIC_EXPORT_INTERVAL']) || INTERVAL_MS
  const reader = new PeriodicExportingMetricReader({ exporter: createExporter(log), exportIntervalMillis })
  const provider = new MeterProvider({ resource, readers: [reader] })
  const meter = provider.getMeter('rollcall', VERSION)
  const instruments = new Map(
    metricsOf(view).map(({ name, type, help: description }) => [
      name,
      type === 'gauge'
        ? meter.createObservableGauge(name, { description })
        : meter.createObservableCounter(name, { description }),
    ]),
  )
  meter.addBatchObservableCallback(
    (result) => {
      for (const { name, samples } of metricsOf(view)) {
        const instrument = instruments.get(name)
        if (instrument) for (const [labels, value] of samples) result.observe(instrument, value, labels)
      }
    },
    [...instruments.values()],
  )
  log.info({}, 'exporting metrics over OTLP')
  await systemClock.sleep(Infinity, signal)
  const { signal: never } = new AbortController()
  const expected = 'the last export of metrics'
  await withDeadline(() => provider.shutdown(), { ms: LAST_EXPORT_MS, signal: never, expected }).catch((err: unknown) =>
    log.debug({ err }, 'last export of metrics failed'),
  )
}

function createExporter(log: Log): PushMetricExporter {
  const exporter = new OTLPMetricExporter()
  let isFailing = false
  return {
    export(metrics, done) {
      exporter.export(metrics, (result) => {
        const { error } = result
        if (error !== undefined && !isFailing) {
          const advice = 'Check OTEL_EXPORTER_OTLP_ENDPOINT: it needs the HTTP port, usually 4318.'
          // A collector may echo the headers in its error.
          const cause = withoutSecrets(describeError(error).message, secretsOf(process.env))
          log.warn({}, `OTLP export failed (${cause}). ${advice}${proxyNote(process.env)}`)
        }
        if (error === undefined && isFailing) log.info({}, 'OTLP export works again')
        isFailing = error !== undefined
        done(result)
      })
    },
    // From OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE. Some services take only `delta`.
    selectAggregationTemporality: (type) => exporter.selectAggregationTemporality(type),
    forceFlush: () => exporter.forceFlush(),
    shutdown: () => exporter.shutdown(),
  }
}

/** A sentence that names the exporter's proxy; empty if it has none. The exporter leaves proxies to Node.js, which has its own rules for NO_PROXY. */
function proxyNote(env: NodeJS.ProcessEnv): string {
  const endpoint = env['OTEL_EXPORTER_OTLP_METRICS_ENDPOINT'] || env['OTEL_EXPORTER_OTLP_ENDPOINT'] || ''
  const variable = proxyVariable(/^https:/i.test(endpoint), env)
  if (variable === undefined) return ''
  try {
    return ` Unless NO_PROXY lists the collector, the request went through ${proxyIn(variable, env).name}.`
  } catch (error) {
    return ` ${describeError(error).message}`
  }
}
