// Keeps a node registered with the local epmd. If no epmd runs, this process serves one. When an epmd stops, all JavaScript nodes of the machine
// register again after a random delay: the first to bind the port becomes the new epmd, and the others register with it.
import type { Duplex } from 'node:stream'
import { describeError, RollcallError } from '../../core/common/error.ts'
import { isLoopback } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import type { Clock } from '../../runtime/clock.ts'
import { jitter } from '../../core/common/backoff.ts'
import { emitEvent } from '../../runtime/emit-event.ts'
import { type Announcement, announce } from './client.ts'
import { type EpmdServer, serveEpmd } from './server.ts'

/** The node to register, and the epmd to register it in. */
export interface EpmdRegistrationOptions extends Announcement {
  /**
   * Connects to the epmd only over this IP version.
   * @default both
   */
  readonly family?: 4 | 6
  /** The epmd of this machine. If this process has to serve it, it listens on `addresses`, as with ERL_EPMD_ADDRESS. */
  readonly epmd: {
    readonly host: string
    readonly port: number
    readonly addresses?: readonly string[] | undefined
    /** Whether this process serves an epmd if none runs. @default true */
    readonly serve?: boolean
  }
  /** Whether a first registration that fails is only a warning, and is tried again like a later one. @default false */
  readonly isOptional?: boolean
  /** Ends the registration. */
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly log: Log
  /** Called when this process starts or stops serving the epmd. */
  readonly onServing?: ((serving: boolean) => void) | undefined
}

/** The registration of a node in the epmd of this machine. It is renewed until `close`. */
export interface EpmdRegistration {
  /** Whether this process currently serves the epmd. */
  readonly serving: boolean
  /** Unregisters the name. If this process serves the epmd, it stops, and another registered process takes over. */
  close(): Promise<void>
}

// The same interval as in OTP's own client.
const RETRY_MS = 2_000
// When an epmd ends, all its members register again within this time, at random moments. The first one serves a new epmd, and the
// others find it.
const SPREAD_MS = 100
// The first registration is tried again for this long, because other members may be starting or stopping an epmd at the same time.
// It is short, because a person may be waiting.
const FIRST_REGISTRATION_MS = 2_000

/**
 * Registers a node and keeps it registered. If no epmd runs on this machine, this process serves one. Resolves after the first
 * registration. Until then it rejects with `name_taken`, `epmd_unreachable`, `epmd_bind`, `epmd_closed`, `epmd_garbled` or the
 * signal's reason; later it tries again after each of these errors.
 */
export async function register(options: EpmdRegistrationOptions): Promise<EpmdRegistration> {
  const { basename, epmd, clock, log } = options
  const ending = new AbortController()
  const signal = AbortSignal.any([options.signal, ending.signal])
  let server: EpmdServer | undefined
  let loggedCode: string | undefined

  async function registerOnce(): Promise<Duplex> {
    const where = { host: epmd.host, port: epmd.port, signal, ...(options.family && { family: options.family }) }
    try {
      return await announce(options, where)
    } catch (error) {
      if (!isRefused(error) || !isLoopback(epmd.host)) throw error
      if (epmd.serve === false) throw notRunning(epmd.port, error)
      await serve()
    }
    return await announce(options, where)
  }

  /** Serves the epmd. Does nothing if another process was faster: the next registration goes there. */
  async function serve(): Promise<void> {
    if (server !== undefined) return
    try {
      server = await serveEpmd({ ...epmd, log, clock })
    } catch (error) {
      if (codeOf(error) === 'epmd_taken') return
      throw error
    }
    log.info({ port: epmd.port }, 'serving epmd for this machine')
    options.onServing?.(true)
  }

  async function stopServing(): Promise<void> {
    if (server === undefined) return
    await server.close()
    server = undefined
    options.onServing?.(false)
  }

  async function registerFirst(): Promise<Duplex> {
    const until = clock.now() + FIRST_REGISTRATION_MS
    for (;;) {
      try {
        return await registerOnce()
      } catch (error) {
        signal.throwIfAborted()
        if (isFinal(error) || !isLoopback(epmd.host) || clock.now() >= until) throw error
        await clock.sleep(jitter(SPREAD_MS, clock), signal)
      }
    }
  }

  /** Tries until the node is registered again. Resolves with undefined only if the signal has aborted. */
  async function registerAgain(firstWaitMs: number): Promise<Duplex | undefined> {
    for (let waitMs = firstWaitMs; ; waitMs = jitter(RETRY_MS, clock)) {
      await clock.sleep(waitMs, signal)
      if (signal.aborted) return undefined
      try {
        return await registerOnce()
      } catch (error) {
        if (signal.aborted) return undefined
        warnOnce(error)
      }
    }
  }

  function warnOnce(error: unknown): undefined {
    const { code, message } = describeError(error)
    if (code !== loggedCode)
      emitEvent(
        log,
        { type: 'registration_failed', name: basename, code },
        `cannot register ${basename} with epmd, retrying: ${message}`,
      )
    loggedCode = code
  }

  async function renew(first: Duplex | undefined): Promise<void> {
    let socket = first
    let recoveredAt = -Infinity
    for (;;) {
      if (socket !== undefined) await closed(socket, signal)
      if (signal.aborted) break
      if (socket !== undefined)
        log.info({ name: basename, epmd: epmd.host }, 'epmd connection closed, registering again')
      // If the epmd ends the new registration soon, wait as long as after a refusal.
      const isFlapping = clock.now() - recoveredAt < RETRY_MS
      const next = await registerAgain(isFlapping ? jitter(RETRY_MS, clock) : SPREAD_MS * clock.random())
      if (next === undefined) break
      socket = next
      recoveredAt = clock.now()
      loggedCode = undefined
      emitEvent(log, { type: 'registration_recovered', name: basename, epmd: epmd.host }, 'registered with epmd again')
    }
    await stopServing()
  }

  try {
    const renewal = renew(await (options.isOptional ? registerOnce().catch(warnOnce) : registerFirst()))
    return {
      get serving() {
        return server !== undefined
      },
      async close() {
        ending.abort(new RollcallError('closed', `The epmd registration of ${basename} was closed.`))
        await renewal
      },
    }
  } catch (error) {
    await stopServing()
    throw error
  }
}

/** Waits until the socket has closed. Destroys it when `signal` aborts. */
async function closed(socket: Duplex, signal: AbortSignal): Promise<void> {
  if (socket.closed) return
  const { promise, resolve } = Promise.withResolvers<void>()
  const end = () => void socket.destroy()
  socket.once('close', () => resolve())
  signal.addEventListener('abort', end, { once: true })
  if (signal.aborted) end()
  await promise
  signal.removeEventListener('abort', end)
}

function notRunning(port: number, cause: unknown): RollcallError {
  const advice =
    'Start one with `epmd -daemon`. If no node runs on this machine, set distribution.beam.epmd.serve to true instead.'
  return new RollcallError('epmd_unreachable', `No epmd listens on port ${port} of this machine. ${advice}`, {
    cause,
  })
}

/** Whether trying again a moment later would not help. */
function isFinal(error: unknown): boolean {
  const code = codeOf(error)
  return code === 'name_taken' || code === 'epmd_bind' || (code === 'epmd_unreachable' && !isRefused(error))
}

/** Whether the connection was refused, so that no epmd listens there. A host with several addresses has a cause for each. */
function isRefused(error: unknown): boolean {
  if (codeOf(error) !== 'epmd_unreachable') return false
  const { cause } = error as RollcallError
  const causes: unknown[] = cause instanceof AggregateError ? cause.errors : [cause]
  return causes.some((each) => codeOf(each) === 'ECONNREFUSED')
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined
}
