import type { EdgeKind } from '../../../core/config/source-kinds.ts'
import { edgeDnsSource } from '../../../sources/dns/edge-source.ts'
import { createHttpSource } from '../../../sources/http.ts'
import type { LoadersOf } from '../../../sources/source.ts'
import { staticSource } from '../../../sources/static.ts'

/** The sources of the Worker. The map of all sources is not used here, because a bundler would add every vendor's client with it. */
export const edgeSources: LoadersOf<EdgeKind> = {
  static: async () => staticSource,
  dns: async () => edgeDnsSource,
  http: async () => createHttpSource(),
}
