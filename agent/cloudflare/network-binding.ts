// The VPC Network binding, through which a Worker opens TCP connections into a private network.
import { RollcallError } from '../../core/common/error.ts'

/** The parts of a Worker's socket that are used here: https://developers.cloudflare.com/workers/runtime-apis/tcp-sockets/#socket */
export interface WorkerSocket {
  readonly readable: ReadableStream<Uint8Array>
  readonly writable: WritableStream<Uint8Array>
  /** Rejects if the connection cannot be established. */
  readonly opened: Promise<unknown>
  /** Sends the data that was written, and closes both directions. */
  close(): Promise<void>
}

/** A VPC Network binding: https://developers.cloudflare.com/workers-vpc/api/ */
export interface NetworkBinding {
  /** Opens plain TCP to `host:port`. The binding is documented to return a promise, and other bindings of workerd return the socket itself. */
  connect(address: string): WorkerSocket | Promise<WorkerSocket>
}

/** The name of the binding in wrangler.toml. */
export const NETWORK = 'NETWORK'

/** Finds the Worker's VPC Network binding. Throws `config` if it is missing, and names the bindings that may have been meant. */
export function networkOf(env: Readonly<Record<string, unknown>>): NetworkBinding {
  const binding = env[NETWORK]
  if (canConnect(binding)) return binding
  const others = Object.keys(env).filter((name) => canConnect(env[name]))
  const problem =
    binding === undefined ? `The Worker has no binding ${NETWORK}.` : `${NETWORK} is not a VPC Network binding.`
  const found = others.length === 0 ? '' : ` Bindings with connect(): ${others.join(', ')}.`
  const advice = `Write binding = "${NETWORK}" under [[vpc_networks]] in wrangler.toml.`
  throw new RollcallError('config', `${problem}${found} ${advice}`)
}

function canConnect(value: unknown): value is NetworkBinding {
  return typeof (value as Partial<NetworkBinding> | null | undefined)?.connect === 'function'
}
