import { RollcallError } from '../../core/index.ts'

/** The VPC settings with which the controller reaches the nodes. */
export interface Network {
  readonly subnetIds: string[]
  readonly securityGroupIds: string[]
  /** Without it, Lambda sends no IPv6 traffic, even in a dual-stack subnet. */
  readonly ipv6AllowedForDualStack?: boolean
}

/** Reads the options `subnets`, `securityGroups` and `ipv6`. Returns undefined if none is set. Throws `usage` for an invalid value. */
export function readNetwork(
  option: (key: string) => string | boolean | readonly string[] | undefined,
): Network | undefined {
  const ipv6 = String(option('ipv6') ?? false)
  if (ipv6 !== 'true' && ipv6 !== 'false')
    throw new RollcallError('usage', `ipv6: expected true or false, got ${ipv6}.`)
  if (option('subnets') === undefined && option('securityGroups') === undefined) {
    if (ipv6 === 'false') return undefined
    throw new RollcallError(
      'usage',
      'The ipv6 option applies only to a controller in a VPC. Set subnets and securityGroups too.',
    )
  }
  function idsOf(key: string, prefix: string): string[] {
    const given = String(option(key) ?? '')
    const ids = given.split(',').map((id) => id.trim())
    if (ids.every((id) => new RegExp(`^${prefix}-[0-9a-f]+$`).test(id))) return ids
    const problem = given === '' ? `The ${key} option is missing.` : `Invalid ${key} option: ${given}.`
    throw new RollcallError('usage', `${problem} Set it under context in cdk.json: "${key}": ["${prefix}-0a1b"].`)
  }
  return {
    subnetIds: idsOf('subnets', 'subnet'),
    securityGroupIds: idsOf('securityGroups', 'sg'),
    ...(ipv6 === 'true' && { ipv6AllowedForDualStack: true }),
  }
}
