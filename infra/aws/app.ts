// The CDK app. With `subnets` and `securityGroups` in cdk.json it deploys a scheduled controller, and otherwise a
// discovery function. `ipv6` lets the controller reach nodes over IPv6. synthesize.ts has the other options.
import { discoveryFunction } from './discovery-function.ts'
import { readNetwork } from './network.ts'
import { scheduledController } from './schedule.ts'
import { synthesize } from './synthesize.ts'

await synthesize((option) => {
  const network = readNetwork(option)
  return network === undefined ? discoveryFunction : scheduledController(network)
})
