import type * as Ec2 from '../bundle-stubs/ec2-client.ts'
import { explainMissing } from './missing.ts'

/** Loads the client of EC2. Rejects with `no_package`. */
export function loadEc2(): Promise<typeof Ec2> {
  return import('@aws-sdk/client-ec2').catch(explainMissing('@aws-sdk/client-ec2'))
}
