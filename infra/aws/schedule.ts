// Turns the stack's Lambda function into a scheduled controller: VPC access, and an EventBridge rule instead of a URL.
import { Duration } from 'aws-cdk-lib'
import { Rule, Schedule } from 'aws-cdk-lib/aws-events'
import { LambdaFunction as LambdaTarget } from 'aws-cdk-lib/aws-events-targets'
import { PolicyStatement } from 'aws-cdk-lib/aws-iam'
import type { CfnFunction, Function as LambdaFunction } from 'aws-cdk-lib/aws-lambda'
import type { Network } from './network.ts'

/** Shorter than the schedule's period, so that invocations do not overlap. */
export const SCHEDULED_TIMEOUT_MS = 50_000
const SCHEDULE_PERIOD = Duration.minutes(1)
// Lambda needs these for all resources: https://docs.aws.amazon.com/lambda/latest/dg/configuration-vpc.html
const NETWORK_ACTIONS = [
  'ec2:AssignPrivateIpAddresses',
  'ec2:CreateNetworkInterface',
  'ec2:DeleteNetworkInterface',
  'ec2:DescribeNetworkInterfaces',
  'ec2:DescribeSubnets',
  'ec2:UnassignPrivateIpAddresses',
]

/** Attaches the function to the VPC, and invokes it once a minute. */
export function schedule(lambda: LambdaFunction, network: Network): Rule {
  // The CDK's `vpc` option needs a VPC lookup, and so credentials. Setting the resource directly keeps `cdk synth` offline.
  const resource = lambda.node.defaultChild as CfnFunction
  resource.vpcConfig = network
  lambda.addToRolePolicy(new PolicyStatement({ actions: NETWORK_ACTIONS, resources: ['*'] }))
  // The next invocation serves as the retry. A real retry would overlap with it, under the same node name.
  const once = { retryAttempts: 0, maxEventAge: SCHEDULE_PERIOD }
  lambda.configureAsyncInvoke(once)
  return new Rule(lambda.stack, 'Schedule', {
    schedule: Schedule.rate(SCHEDULE_PERIOD),
    targets: [new LambdaTarget(lambda, once)],
  })
}
