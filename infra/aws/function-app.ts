// The CDK app of a directory that deploys only a discovery function. synthesize.ts has its options.
import { RollcallError } from '../../core/index.ts'
import { discoveryFunction } from './discovery-function.ts'
import { synthesize } from './synthesize.ts'

await synthesize((option) => {
  if ((option('subnets') ?? option('securityGroups')) === undefined) return discoveryFunction
  const advice = "For a scheduled controller, run rollcall init lambda beside a controller's config."
  throw new RollcallError('usage', `A discovery function has no subnets or securityGroups. ${advice}`)
})
