import type { PortableKind } from '../core/config/source-kinds.ts'
import { createCloudmapSource } from './aws/cloudmap.ts'
import { createEc2Source } from './aws/ec2.ts'
import type { LoadersOf } from './source.ts'
import { staticSource } from './static.ts'

/**
 * The sources that work on any runtime, by kind. Each call gives a new source with its own state. The large parts, the DNS codec and
 * the AWS clients, are loaded on first use. A bundle for the edge has its own short list, because a bundler would inline all of these.
 */
export const portableSources: LoadersOf<PortableKind> = {
  static: async () => staticSource,
  dns: async () => (await import('./dns/source.ts')).dnsSource,
  http: async () => (await import('./http.ts')).createHttpSource(),
  ec2: async () => createEc2Source(),
  cloudmap: async () => createCloudmapSource(),
}
