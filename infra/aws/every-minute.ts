import { Duration } from 'aws-cdk-lib'
import { Rule, Schedule } from 'aws-cdk-lib/aws-events'
import { LambdaFunction as LambdaTarget } from 'aws-cdk-lib/aws-events-targets'
import type { Function as LambdaFunction } from 'aws-cdk-lib/aws-lambda'

/** The time between two scheduled invocations. */
export const SCHEDULE_PERIOD = Duration.minutes(1)

/** Adds the EventBridge rule that invokes the function. */
export function invokeEveryMinute(lambda: LambdaFunction): Rule {
  // The next invocation serves as the retry. A real one would overlap with it, and a controller has one node name.
  const once = { retryAttempts: 0, maxEventAge: SCHEDULE_PERIOD }
  lambda.configureAsyncInvoke(once)
  return new Rule(lambda.stack, 'Schedule', {
    schedule: Schedule.rate(SCHEDULE_PERIOD),
    targets: [new LambdaTarget(lambda, once)],
  })
}
