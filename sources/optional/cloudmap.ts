import type * as Cloudmap from '../bundle-stubs/cloudmap-client.ts'
import { explainMissing } from './missing.ts'

/** Loads the client of Cloud Map. Rejects with `no_package`. */
export function loadCloudmap(): Promise<typeof Cloudmap> {
  return import('@aws-sdk/client-servicediscovery').catch(explainMissing('@aws-sdk/client-servicediscovery'))
}
