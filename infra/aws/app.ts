// The CDK app. With `-c subnets=subnet-… -c securityGroups=sg-…` it deploys a scheduled controller, and otherwise a
// discovery function. `-c ipv6=true` lets the controller reach nodes over IPv6. synthesize.ts has the other options.
import { discoveryFunction } from './discovery-function.ts'
import { readNetwork } from './network.ts'
import { scheduledController } from './schedule.ts'
import { synthesize } from './synthesize.ts'

await synthesize((option) => {
  const network = readNetwork(option)
  return network === undefined ? discoveryFunction : scheduledController(network)
})
