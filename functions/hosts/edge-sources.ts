import type { SourceLoaders } from '../cache/cached-source.ts'
import { edgeDnsSource } from '../../sources/dns/edge-source.ts'
import { createHttpSource } from '../../sources/http.ts'
import { staticSource } from '../../sources/static.ts'

/** The sources of the Worker. The map of all sources is not used here, because a bundler would add every vendor's client with it. */
export const edgeSources: SourceLoaders = {
  static: async () => staticSource,
  dns: async () => edgeDnsSource,
  http: async () => createHttpSource(),
}
