import type { SocketSeam } from '../beam/open-socket.ts'
import type { Config, SourceConfig } from '../core/config/config.ts'
import type { plan } from '../core/plan/plan.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Log } from '../runtime/log.ts'
import type { Source } from '../sources/source.ts'
import type { Distribution } from './distributions/distribution.ts'
import type { Driver } from './distributions/driver.ts'
import type { StatusView } from './status/view.ts'

/** What a program or a test can replace in an agent. */
export interface AgentSeams {
  /** Receives the log lines. @default a log on stderr, at the level of the config */
  log?: Log
  /**
   * Lists, opens and closes the node's connections. With one of your own, `policy.disconnect` defaults to `absent`.
   * @default the distribution in the config
   */
  distribution?: Distribution
  /** Loads the code of a configured source. @default the built-in source of that kind */
  loadSource?: (source: SourceConfig) => Promise<Source<unknown>>
  /** @default the system's clock */
  clock?: Clock
  /** Decides what to connect and disconnect. @default `plan` of `rollcall/core` */
  plan?: typeof plan
}

/** The file from which `rollcall agent` has its config. */
export interface ConfigFile {
  readonly path: string
  /** Whether the config in force has another digest. */
  differsFrom(digest: string): boolean
  /** Reads the file again, and passes its config to `apply`. Rejects if it is invalid, or if `apply` does. */
  reload(apply: (config: Config) => Promise<void>): Promise<void>
}

/** What a host inside this package can replace too. It is not part of the public API. */
export interface HostSeams extends AgentSeams, SocketSeam {
  /** @default none, and `rollcall reload` is refused */
  configFile?: ConfigFile
  /** @default that of the distribution */
  driver?: Driver
  /** Sends the metrics somewhere until the signal aborts. @default nothing */
  exportView?: (view: StatusView, options: { signal: AbortSignal; log: Log }) => Promise<void>
}
