// Turns the stack's Lambda function into a scheduled controller: VPC access, and an EventBridge rule instead of a URL.
import { join } from 'node:path'
import type { Rule } from 'aws-cdk-lib/aws-events'
import { PolicyStatement } from 'aws-cdk-lib/aws-iam'
import type { CfnFunction, Function as LambdaFunction } from 'aws-cdk-lib/aws-lambda'
import { readScheduled } from '../../cli/deploy/index.ts'
import { invokeEveryMinute } from './every-minute.ts'
import type { Network } from './network.ts'
import type { Workload } from './stack.ts'

/** Shorter than the schedule's period, so that invocations do not overlap. */
const SCHEDULED_TIMEOUT_MS = 50_000
// Lambda is close to killing a round that takes this long.
const SLOW_MS = 0.8 * SCHEDULED_TIMEOUT_MS
// Lambda needs these for all resources: https://docs.aws.amazon.com/lambda/latest/dg/configuration-vpc.html
const NETWORK_ACTIONS = [
  'ec2:AssignPrivateIpAddresses',
  'ec2:CreateNetworkInterface',
  'ec2:DeleteNetworkInterface',
  'ec2:DescribeNetworkInterfaces',
  'ec2:DescribeSubnets',
  'ec2:UnassignPrivateIpAddresses',
]

/** A controller that runs one round a minute in this network. */
export function scheduledController(network: Network): Workload {
  return {
    // The default names differ, so that deploying a controller does not replace a discovery function.
    defaultName: 'rollcall-controller',
    entry: join(import.meta.dirname, 'scheduled-handler.ts'),
    read: readScheduled,
    timeoutMs: () => SCHEDULED_TIMEOUT_MS,
    slowMs: SLOW_MS,
    addTrigger: (lambda) => void schedule(lambda, network),
  }
}

/** Attaches the function to the VPC, and invokes it once a minute. */
function schedule(lambda: LambdaFunction, network: Network): Rule {
  // The CDK's `vpc` option needs a VPC lookup, and so credentials. Setting the resource directly keeps `cdk synth` offline.
  const resource = lambda.node.defaultChild as CfnFunction
  resource.vpcConfig = network
  lambda.addToRolePolicy(new PolicyStatement({ actions: NETWORK_ACTIONS, resources: ['*'] }))
  return invokeEveryMinute(lambda)
}
