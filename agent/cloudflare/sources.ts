// The sources of a controller on a Worker. `epmd` goes through the binding. The others use the Worker's own `fetch`, which reaches public addresses.
import type { SourceConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import { ownEntry } from '../../core/plan/state.ts'
import type { OpenSocket } from '../../beam/open-socket.ts'
import { edgeDnsSource } from '../../sources/dns/edge-source.ts'
import { createHttpSource } from '../../sources/http.ts'
import type { Source } from '../../sources/source.ts'
import { staticSource } from '../../sources/static.ts'
import { createEpmdSource } from '../plugins/epmd.ts'
import { createFunctionSource } from '../plugins/function/source.ts'

type SourceFactory = (openSocket: OpenSocket) => Source<unknown>

const SOURCES: Readonly<Record<string, SourceFactory>> = {
  static: () => staticSource,
  dns: () => edgeDnsSource,
  http: () => createHttpSource(),
  function: () => createFunctionSource(),
  epmd: (openSocket) => createEpmdSource({ openSocket }),
}

/** Returns the function that creates a configured source. Throws `config` if a Worker cannot query its kind. */
export function workerSourceOf({ id, kind }: SourceConfig): SourceFactory {
  const create = ownEntry(SOURCES, kind)
  if (create !== undefined) return create
  const advice = `Use one of ${Object.keys(SOURCES).join(', ')}, or run the controller with cron.`
  throw new RollcallError('config', `source ${id}: A Worker cannot query the ${kind} source. ${advice}`)
}
