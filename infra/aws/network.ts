import { RollcallError } from '../../core/index.ts'

/** The place in a VPC from which the controller reaches the nodes. */
export interface Network {
  readonly subnetIds: string[]
  readonly securityGroupIds: string[]
  /** Without it, Lambda sends no IPv6 traffic, even in a dual-stack subnet. */
  readonly ipv6AllowedForDualStack?: boolean
}

/** Reads the options `subnets`, `securityGroups` and `ipv6`. Undefined without them. Throws `usage` for a value of another form. */
export function readNetwork(
  option: (key: string) => string | boolean | readonly string[] | undefined,
): Network | undefined {
  const ipv6 = String(option('ipv6') ?? false)
  if (ipv6 !== 'true' && ipv6 !== 'false')
    throw new RollcallError('usage', `[aws] ipv6: expected true or false, got ${ipv6}`)
  if (option('subnets') === undefined && option('securityGroups') === undefined) {
    if (ipv6 === 'false') return undefined
    throw new RollcallError(
      'usage',
      '[aws] ipv6 applies only to a controller in a VPC. Set subnets and securityGroups too.',
    )
  }
  function idsOf(key: string, prefix: string): string[] {
    const given = String(option(key) ?? '')
    const ids = given.split(',').map((id) => id.trim())
    if (ids.every((id) => new RegExp(`^${prefix}-[0-9a-f]+$`).test(id))) return ids
    const expected = `expected ids like ${prefix}-0a1b,${prefix}-2c3d, got ${given || 'none'}`
    throw new RollcallError('usage', `[aws] ${key}: ${expected}: write them into cdk.json, or after -c ${key}=`)
  }
  return {
    subnetIds: idsOf('subnets', 'subnet'),
    securityGroupIds: idsOf('securityGroups', 'sg'),
    ...(ipv6 === 'true' && { ipv6AllowedForDualStack: true }),
  }
}
