// The CloudFormation stack: one Lambda function with its role, log group, alarms and registry tables. synthesize.ts
// passes it the validated config and the bundle.
import { type App, Aws, CfnOutput, Duration, RemovalPolicy, Stack } from 'aws-cdk-lib'
import { type Alarm, ComparisonOperator, type Metric, TreatMissingData } from 'aws-cdk-lib/aws-cloudwatch'
import { SnsAction } from 'aws-cdk-lib/aws-cloudwatch-actions'
import { AttributeType, Billing, TableV2 } from 'aws-cdk-lib/aws-dynamodb'
import { PolicyStatement, Role, ServicePrincipal } from 'aws-cdk-lib/aws-iam'
import {
  Architecture,
  Code,
  Function as LambdaFunction,
  LoggingFormat,
  Runtime,
  SystemLogLevel,
} from 'aws-cdk-lib/aws-lambda'
import { LogGroup, RetentionDays } from 'aws-cdk-lib/aws-logs'
import { Topic } from 'aws-cdk-lib/aws-sns'
import { type Deployment, OWN_TABLE, type readDeployment } from '../../cli/deploy/index.ts'
import { permissionsOf } from './permissions.ts'
import { TABLE } from './table.ts'

/** What the Lambda function runs. */
export interface Workload {
  /** The stack's name without the `name` option. */
  readonly defaultName: string
  /** The file with the handler. */
  readonly entry: string
  /** Reads and validates the config. */
  readonly read: typeof readDeployment
  timeoutMs(deployment: Deployment): number
  /** Invocations that take this long raise the `Slow` alarm, in ms. */
  readonly slowMs: number
  /** Adds what invokes the function. */
  addTrigger(lambda: LambdaFunction): void
  /** The counts of failures that do not fail an invocation, by the name of their alarm. */
  failureMetrics?(lambda: LambdaFunction, logGroup: LogGroup): Record<string, Metric>
  /** Adds the alarms that the config asks for. */
  addAlarms?(lambda: LambdaFunction, logGroup: LogGroup, deployment: Deployment): Alarm[]
}

/** The options of {@link createStack}. */
export interface StackOptions {
  /** The stack's name. */
  readonly name: string
  readonly workload: Workload
  readonly deployment: Deployment
  /** The directory of the bundle. */
  readonly code: string
  /** The ARN of an SNS topic that gets the alarms. @default none: only the console shows them */
  readonly alarmTopic?: string | undefined
  /** The function's reserved concurrency. @default the account's limit */
  readonly concurrency?: number | undefined
}

// With the EC2 client the process needs about 180 MB. Lambda gives CPU in proportion to memory. The client loads in 0.3 s on a whole CPU, in
// 1 s with 512 MB and in 4 s with 128 MB. A warm call takes 1 or 2 ms with any size.
const MEMORY_MB = 512
const PERIOD = Duration.minutes(5)
// Agents retry failed requests, so a single failure should not raise an alarm.
const ALARM_PERIODS = { evaluationPeriods: 3, datapointsToAlarm: 2 }

/** Adds the stack: the function with its trigger, role, log and alarms, and the tables of its registries. */
export function createStack(
  app: App,
  { name, deployment, code, alarmTopic, concurrency, workload }: StackOptions,
): Stack {
  const stack = new Stack(app, name, { description: 'rollcall: node discovery' })
  const logGroup = new LogGroup(stack, 'Log', {
    retention: RetentionDays.ONE_MONTH,
    removalPolicy: RemovalPolicy.DESTROY,
  })
  // The CDK's default role may create log groups and write to every log of the account. This role may write to one log only.
  const role = new Role(stack, 'Role', { assumedBy: new ServicePrincipal('lambda.amazonaws.com') })
  logGroup.grantWrite(role)
  for (const statement of permissionsOf(deployment.sources, Aws.REGION)) {
    role.addToPolicy(PolicyStatement.fromJson(statement))
  }
  const tables = deployment.tables.map((table) => createTable(stack, table, role))
  const ownTable = tables[deployment.tables.indexOf(OWN_TABLE)]
  const parameters = deployment.variables.map((variable) => `/${name}/${variable}`)
  if (parameters.length > 0) {
    const resources = parameters.map((path) => stack.formatArn({ service: 'ssm', resource: `parameter${path}` }))
    role.addToPolicy(new PolicyStatement({ actions: ['ssm:GetParameters'], resources }))
  }

  // Lambda accepts whole seconds only.
  const timeout = Duration.seconds(Math.ceil(workload.timeoutMs(deployment) / 1_000))
  const lambda = new LambdaFunction(stack, 'Function', {
    runtime: Runtime.NODEJS_26_X,
    architecture: Architecture.ARM_64,
    handler: 'index.handler',
    code: Code.fromAsset(code),
    role,
    logGroup,
    // Lambda itself logs only failed calls. By default it writes two lines for each call, which would cost as much as the calls.
    loggingFormat: LoggingFormat.JSON,
    systemLogLevelV2: SystemLogLevel.WARN,
    timeout,
    memorySize: MEMORY_MB,
    environment: {
      ROLLCALL_CONFIG: deployment.config,
      ...(parameters.length > 0 && { ROLLCALL_PARAMETERS: parameters.join() }),
      ...(ownTable !== undefined && { ROLLCALL_TABLE: ownTable.tableName }),
    },
    ...(concurrency !== undefined && { reservedConcurrentExecutions: concurrency }),
  })
  workload.addTrigger(lambda)

  const sum = { period: PERIOD, statistic: 'Sum' }
  const failures = Object.entries(workload.failureMetrics?.(lambda, logGroup) ?? {})
  const alarms = [
    alarm(stack, 'Errors', lambda.metricErrors(sum), 1),
    alarm(stack, 'Throttles', lambda.metricThrottles(sum), 1),
    alarm(stack, 'Slow', lambda.metricDuration({ period: PERIOD, statistic: 'p99' }), workload.slowMs),
    ...failures.map(([id, metric]) => alarm(stack, id, metric.with(sum), 1)),
    ...(workload.addAlarms?.(lambda, logGroup, deployment) ?? []),
  ]
  if (alarmTopic !== undefined) {
    const action = new SnsAction(Topic.fromTopicArn(stack, 'AlarmTopic', alarmTopic))
    for (const each of alarms) each.addAlarmAction(action)
  }
  output(stack, 'LogGroup', logGroup.logGroupName)
  return stack
}

/** Adds a value that `cdk deploy` prints. */
export function output(stack: Stack, id: string, value: string): CfnOutput {
  return new CfnOutput(stack, id, { value })
}

function createTable(stack: Stack, given: string, role: Role): TableV2 {
  const isOwn = given === OWN_TABLE
  const table = new TableV2(stack, isOwn ? 'Table' : `Table-${given}`, {
    ...(!isOwn && { tableName: given }),
    partitionKey: { name: TABLE.partitionKey, type: AttributeType.STRING },
    sortKey: { name: TABLE.sortKey, type: AttributeType.STRING },
    timeToLiveAttribute: TABLE.expiry,
    // The number of writes depends on the number of nodes.
    billing: Billing.onDemand(),
    pointInTimeRecoverySpecification: { pointInTimeRecoveryEnabled: true },
    // The table holds only leases, which expire soon anyway.
    removalPolicy: RemovalPolicy.DESTROY,
  })
  table.grant(role, ...TABLE.actions)
  return table
}

function alarm(stack: Stack, id: string, metric: Metric, threshold: number): Alarm {
  return metric.createAlarm(stack, `${id}Alarm`, {
    ...ALARM_PERIODS,
    threshold,
    comparisonOperator: ComparisonOperator.GREATER_THAN_OR_EQUAL_TO_THRESHOLD,
    // No data means that there were no calls.
    treatMissingData: TreatMissingData.NOT_BREACHING,
  })
}
