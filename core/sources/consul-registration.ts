// With `register: true`, the agent registers its node as an instance of the Consul service, with a TTL check and the node name in the metadata.
import type { Member } from '../model/member.ts'
import { hostOf, isNodeName, type NodeName } from '../model/node-name.ts'
import { portNumber } from '../model/member-schema.ts'

/** How a node registers itself as an instance of a service. */
export interface ConsulRegistration {
  readonly service: string
  readonly tags: readonly string[]
  readonly node: NodeName
  /** Random for each start of the node. */
  readonly id: string
  readonly address?: Member['address'] | undefined
}

/** How long a registration is healthy without a renewal, in ms. */
export const CONSUL_TTL_MS = 60_000
// A node that crashed is deregistered after this time. An agent restart or an upgrade takes less. Consul's minimum is 1m.
const DEREGISTER_AFTER = '5m'

/** Returns the id of the instance. It is the same at each start of the node, so that a crashed one is replaced. */
export function instanceId({ service, node }: Pick<ConsulRegistration, 'service' | 'node'>): string {
  return `${service}:${node}`
}

/**
 * Returns the request body that registers a node. The node's agent renews its only check.
 * https://developer.hashicorp.com/consul/api-docs/agent/service#register-service
 */
export function registrationBody({ service, tags, node, id, address }: ConsulRegistration) {
  const ID = instanceId({ service, node })
  return {
    ID,
    Name: service,
    Tags: tags,
    Address: address?.host ?? hostOf(node),
    ...(address !== undefined && { Port: address.port }),
    Meta: { rollcall_node: node, rollcall_id: id },
    Check: {
      CheckID: ID,
      Name: 'rollcall agent',
      TTL: `${CONSUL_TTL_MS}ms`,
      Status: 'passing',
      DeregisterCriticalServiceAfter: DEREGISTER_AFTER,
    },
  }
}

/** Reads the member that a node has registered itself; undefined for any other instance. */
export function registeredIn(service: unknown, address: string): Member | undefined {
  const { Meta: meta, Port: port } = (service ?? {}) as { Meta?: unknown; Port?: unknown }
  const [node, id] = [textAt(meta, 'rollcall_node'), textAt(meta, 'rollcall_id')]
  if (!isNodeName(node)) return undefined
  const dialled = portNumber.safeParse(port).data
  return {
    node,
    status: 'up',
    ...(id !== '' && { id }),
    ...(dialled !== undefined && { address: { host: address, port: dialled } }),
  }
}

/** Returns the string under a key; empty if there is none. */
export function textAt(value: unknown, key: string): string {
  const found = ((value ?? {}) as Record<string, unknown>)[key]
  return typeof found === 'string' ? found : ''
}
