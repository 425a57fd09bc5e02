// Makes the stack's Lambda function a discovery function, with a public URL.
import { join } from 'node:path'
import { type Alarm, ComparisonOperator, type Metric, TreatMissingData } from 'aws-cdk-lib/aws-cloudwatch'
import { FunctionUrlAuthType, type Function as LambdaFunction } from 'aws-cdk-lib/aws-lambda'
import { FilterPattern, type LogGroup } from 'aws-cdk-lib/aws-logs'
import { type Deployment, readDeployment } from '../../cli/deploy/index.ts'
import { invokeEveryMinute, SCHEDULE_PERIOD } from './every-minute.ts'
import { output, type Workload } from './stack.ts'

// Lambda's default timeout is 3 s, but a source may take 5 s. With the default, a slow source would make the call fail,
// and the caller would not learn why. The rest of the time is for a cold start and the response.
const MIN_TIMEOUT_MS = 15_000
const TIMEOUT_MARGIN_MS = 10_000
// A request stops waiting for its sources and its store after 4 s, so a higher threshold would never be reached.
const SLOW_MS = 3_500
// A deploy or a new registry is `unknown` for a minute or two. infra/monitoring/rules.yaml waits as long.
const NOT_CONNECTED_MINUTES = 5

/** The discovery function. */
export const discoveryFunction: Workload = {
  defaultName: 'rollcall',
  entry: join(import.meta.dirname, 'handler.ts'),
  read: readDeployment,
  timeoutMs: ({ longestAskMs }) => Math.max(MIN_TIMEOUT_MS, longestAskMs + TIMEOUT_MARGIN_MS),
  slowMs: SLOW_MS,
  addTrigger(lambda) {
    // The config's `auth` authenticates callers. IAM cannot: every caller has a token, but not every caller has a role.
    const { url } = lambda.addFunctionUrl({ authType: FunctionUrlAuthType.NONE })
    output(lambda.stack, 'Url', url)
  },
  failureMetrics: (lambda, logGroup) => ({
    // A response with a 5xx status is a successful invocation, so the metric `Errors` does not count it.
    ServerErrors: lambda.metric('Url5xxCount'),
    Degraded: degradedMetric(logGroup, lambda.stack.stackName),
  }),
  addAlarms: addNotConnectedAlarms,
}

/** Counts the warnings of functions/health/monitor.ts. */
function degradedMetric(logGroup: LogGroup, stackName: string): Metric {
  // Lambda puts each of the function's JSON lines into `message`, as a string. Matching its end keeps the path of a
  // request, which anyone can choose, from raising the alarm.
  const filter = logGroup.addMetricFilter('Degraded', {
    filterPattern: FilterPattern.regexValue('$.message', '=', 'type...cluster_degraded..$'),
    metricNamespace: `rollcall/${stackName}`,
    metricName: 'Degraded',
  })
  return filter.metric()
}

/** Adds an alarm for each topology whose `alert` is on, on the lines of functions/hosts/lambda/alert.ts. */
function addNotConnectedAlarms(lambda: LambdaFunction, logGroup: LogGroup, { alerts = [] }: Deployment): Alarm[] {
  if (alerts.length === 0) return []
  invokeEveryMinute(lambda)
  const filter = logGroup.addMetricFilter('NotConnected', {
    filterPattern: FilterPattern.numberValue('$.message.alert', '>=', 0),
    metricNamespace: `rollcall/${lambda.stack.stackName}`,
    metricName: 'NotConnected',
    metricValue: '$.message.alert',
    dimensions: { topology: '$.message.topology' },
  })
  return alerts.map(encodeURIComponent).map((topology) => {
    const metric = filter.metric({ dimensionsMap: { topology }, period: SCHEDULE_PERIOD, statistic: 'Minimum' })
    return metric.createAlarm(lambda.stack, `NotConnectedAlarm-${topology}`, {
      alarmDescription: `The cluster of ${topology} is not connected. rollcall status --url URL gives the reason.`,
      evaluationPeriods: NOT_CONNECTED_MINUTES,
      threshold: 1,
      comparisonOperator: ComparisonOperator.GREATER_THAN_OR_EQUAL_TO_THRESHOLD,
      // A new alarm has no data yet. If the function cannot run, `Errors` or `Throttles` says so.
      treatMissingData: TreatMissingData.NOT_BREACHING,
    })
  })
}
