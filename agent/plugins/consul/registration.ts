// `register: true` for Consul: the node is a service instance with a TTL check, which the lease keeper renews. To
// leave, it enters maintenance mode, which others read as `leaving`, and deregisters a second later.
import type { ConsulOptions } from '../../../core/sources/consul.ts'
import { CONSUL_TTL_MS, instanceId, registrationBody } from '../../../core/sources/consul-registration.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { type HttpResponse, refusal, send } from '../../../runtime/http/request.ts'
import { createLeaseKeeper, type LeaseClient, type LeaseKeeper, ONCE } from '../../../clients/typescript/lease.ts'
import type { SourceContext } from '../../../sources/source.ts'

// The responses are empty.
const MAX_BYTES = 64 * 1024
// How long others can see that the node leaves, before it is gone. Blocking queries answer at once, and a source has 2 s to leave.
const LEAVE_NOTICE_MS = 1_000

const ADVICE: Readonly<Record<number, string>> = {
  403: 'Check token, and that it has service:write for the service.',
}

type PutContext = SourceContext & { readonly clock: Clock }

/** Returns the keeper of this node's registration; undefined if the node must not be registered. `isStart`: this is a new start of the node. */
export type ConsulLease = (
  options: ConsulOptions,
  context: SourceContext,
  start?: { readonly isStart?: boolean },
) => LeaseKeeper | undefined

/** Registers a node as an instance of a service, with the Consul agent at `url`. */
export function createConsulLease(clock: Clock): ConsulLease {
  let lease: LeaseKeeper | undefined
  let id: string | undefined
  return (options, context, { isStart = false } = {}) => {
    const { self, source, log, address = () => undefined } = context
    if (!options.register || self === undefined || context.listenOnly) return undefined
    if (isStart) id ??= crypto.randomUUID()
    lease ??= createLeaseKeeper({
      client: createLeaseClient(options, { ...context, clock }),
      source,
      self,
      address,
      log,
      clock: { ...clock, now: context.now },
      ttlMs: undefined,
      meta: undefined,
      id: () => id ?? ONCE,
    })
    return lease
  }
}

/** Makes the calls of the Consul agent: https://developer.hashicorp.com/consul/api-docs/agent/service */
function createLeaseClient(options: ConsulOptions, context: PutContext): LeaseClient {
  const { service, tags } = options
  const { clock } = context

  /** Returns false if Consul does not know the instance. */
  async function put(path: string, signal: AbortSignal, body?: object): Promise<boolean> {
    const response = await sendPut({ path: `/agent${path}`, body }, options, { ...context, signal })
    if (response.status === 404 && body === undefined) return false
    if (response.status !== 200) throw refusal(response, { advice: ADVICE })
    return true
  }

  /** Sets or ends maintenance mode, in which others see the node as leaving. */
  const setLeaving = (instance: string, isLeaving: boolean, signal: AbortSignal) =>
    put(`/service/maintenance/${instance}?enable=${isLeaving}&reason=leaving`, signal)
  let registered: { readonly id: string; readonly body: object } | undefined

  return {
    async register({ node, id, address }, { signal }) {
      const instance = encodeURIComponent(instanceId({ service, node }))
      const body = registrationBody({ service, tags, node, id, address })
      // A Consul agent that has restarted may have forgotten the instance, so each renewal registers it again.
      await put('/service/register', signal, body)
      // The previous process may have been killed while leaving. Consul keeps its maintenance mode, also for a new registration.
      if (registered?.id !== id && id !== ONCE) await setLeaving(instance, false, signal)
      registered = { id, body }
      await put(`/check/pass/${instance}`, signal)
      return { ttlMs: CONSUL_TTL_MS }
    },

    async leave({ node }, { signal }) {
      const instance = encodeURIComponent(instanceId({ service, node }))
      // Others must see that the node is leaving. If it were only missing, they would dial it again.
      if (!(await setLeaving(instance, true, signal))) {
        if (registered === undefined) return
        // Behind a load balancer, other Consul agents still have the instance. All of them see what this one says.
        await put('/service/register', signal, registered.body)
        await setLeaving(instance, true, signal)
      }
      await clock.sleep(LEAVE_NOTICE_MS, signal)
      await put(`/service/deregister/${instance}`, signal)
    },
  }
}

/**
 * Checks the write permission with a check-and-set transaction whose index matches no instance, so it changes nothing. Rejects with
 * `http_403` if the token may not write the service. https://developer.hashicorp.com/consul/api-docs/txn
 */
export async function tryRegistration(options: ConsulOptions, context: SourceContext, clock: Clock): Promise<void> {
  const instance = { ID: 'rollcall', Service: options.service, ModifyIndex: 1 }
  const body = [{ Service: { Verb: 'cas', Node: 'rollcall', Service: instance } }]
  const response = await sendPut({ path: '/txn', body }, options, { ...context, clock })
  const isDenied = response.status === 403 || response.text.includes('Permission denied')
  if (isDenied) throw refusal({ ...response, status: 403 }, { advice: ADVICE, detail: 'Permission denied' })
}

function sendPut(
  { path, body }: { path: string; body: object | undefined },
  { url, token, timeout }: ConsulOptions,
  context: PutContext,
): Promise<HttpResponse> {
  return send(
    {
      target: `${url}/v1${path}`,
      method: 'PUT',
      ...(token !== undefined && { headers: { 'X-Consul-Token': token } }),
      ...(body !== undefined && { body: JSON.stringify(body) }),
      timeoutMs: timeout,
      maxBytes: MAX_BYTES,
      clock: context.clock,
    },
    context,
  )
}
