// The options of the `consul` source, and the request path and response parser for Consul's health endpoint.
import * as z from 'zod/mini'
import { RollcallError } from '../common/error.ts'
import { excerpt } from '../common/excerpt.ts'
import type { Member } from '../model/member.ts'
import { nodeName } from '../model/node-name.ts'
import { needsHttps } from '../schema/editor-rules.ts'
import { basename, name, text, timeout } from '../schema/fields.ts'
import { baseUrl, caFile, withTls } from './base-url.ts'
import { registeredIn, textAt } from './consul-registration.ts'
import type { SourceDescription } from './description.ts'
import { addressFor, type Family } from './family.ts'
import { type ParsedResponse, collect, parseMember } from './outcome.ts'

/** Options of the `consul` source after parsing; `timeout` in ms. */
export type ConsulOptions = z.infer<typeof consulOptionsSchema>

// The checks that maintenance mode adds, for a node of Consul or for a service.
const MAINTENANCE = /^_(node|service)_maintenance/

/** The schema of the `consul` source's options. */
export const consulOptionsSchema = z
  .strictObject({
    name,
    url: z._default(baseUrl, 'http://127.0.0.1:8500'),
    caFile,
    service: text,
    health: z._default(z.enum(['any', 'passing']), 'any'),
    tags: z._default(z.array(text), []),
    filter: z.optional(text),
    register: z._default(z.boolean(), false),
    datacenters: z.optional(z.array(text).check(z.minLength(1), z.maxLength(64))),
    token: z.optional(text.check(z.regex(/^[!-~]+$/, { error: 'expected printable ASCII' }))),
    basename,
    watch: z._default(z.boolean(), true),
    timeout,
  })
  .check(withTls('url'))

/** Describes the `consul` source for editors, the reference and the tests. */
export function describeConsul(): SourceDescription {
  return {
    summary: 'The instances of a Consul service. Replaces libcluster_consul.',
    example: '{ service: web, tags: [prod], register: true }',
    options: {
      url: "The Consul agent's URL.",
      service: 'The service name.',
      health:
        'Which instances are nodes. The default ignores health checks, which are about traffic. Maintenance mode always means leaving.',
      tags: 'Tags that instances must all have.',
      filter: 'A Consul filter expression like Node.Meta.rack == "a".',
      register:
        'Register this node in the service, with tags. It is deregistered when it leaves, or 6 minutes after its agent stops. Not for a controller.',
      datacenters: "The datacenters to query. Default: the Consul agent's.",
      token: 'An ACL token with service:read and node:read, plus service:write to register. Write "${CONSUL_TOKEN}".',
      watch: 'Use blocking queries instead of polling.',
    },
    common: ['url', 'token'],
    secrets: ['token'],
    shown: ['url', 'service', 'tags', 'filter', 'datacenters'],
    rule: needsHttps('url', true),
  }
}

/** A query to one datacenter. With `since` it is a blocking query, which waits for a change after that index. */
export interface HealthQuery {
  /** Absent: the datacenter of the Consul agent. */
  readonly datacenter?: string | undefined
  readonly since?: { readonly index: number; readonly waitMs: number } | undefined
}

/** Returns the path and query for the instances of the service. */
export function healthPath(
  { service, tags, filter }: Pick<ConsulOptions, 'service' | 'tags' | 'filter'>,
  { datacenter, since }: HealthQuery,
): string {
  const query = [
    ...(datacenter === undefined ? [] : [`dc=${encodeURIComponent(datacenter)}`]),
    ...tags.map((tag) => `tag=${encodeURIComponent(tag)}`),
    ...(filter === undefined ? [] : [`filter=${encodeURIComponent(filter)}`]),
    ...(since === undefined ? [] : [`index=${since.index}`, `wait=${since.waitMs}ms`]),
  ].join('&')
  return `/v1/health/service/${encodeURIComponent(service)}${query && `?${query}`}`
}

/**
 * Reads the nodes in a response of the health endpoint. An instance that a rollcall agent registered has its node name in its metadata. Any
 * other node is named by its service address, or else its host's address, in the local node's IP family if there are both; the port belongs to
 * the service and is ignored. An instance in maintenance mode is leaving. The latest registrations come first, because a restarted node may have
 * one for each incarnation. Throws `bad_answer` if the response is not a list.
 * https://developer.hashicorp.com/consul/api-docs/health#list-service-instances-for-service
 */
export function readHealth(response: unknown, naming: HealthNaming): ParsedResponse {
  if (Array.isArray(response)) {
    const latest = (response as unknown[]).toSorted((a, b) => modifiedAt(b) - modifiedAt(a))
    return collect(latest.map((entry) => memberOf(entry, naming)))
  }
  const got = response === null ? 'null' : `a ${typeof response}`
  throw new RollcallError(
    'bad_answer',
    `Invalid response from Consul: expected a list of instances, got ${got}. Check that url points to a Consul agent.`,
  )
}

/**
 * Reads X-Consul-Index. Returns at least 1, since a query with index 0 does not wait. Returns undefined if the endpoint has no blocking
 * queries.
 * https://developer.hashicorp.com/consul/api-docs/features/blocking#implementation-details
 */
export function readIndex(header: string | null): number | undefined {
  if (header === null || !/^\d+$/.test(header)) return undefined
  const index = Number(header)
  return Number.isSafeInteger(index) ? Math.max(1, index) : undefined
}

/** Which instances are nodes, and how to name them. `family` is the IP family of the local node's name. */
export interface HealthNaming extends Pick<ConsulOptions, 'health'> {
  readonly basename: string
  readonly family?: Family | undefined
}

/** The index of the change that wrote the registration of an instance. */
function modifiedAt(entry: unknown): number {
  const { Service: service } = (entry ?? {}) as { Service?: { ModifyIndex?: unknown } | null }
  return typeof service?.ModifyIndex === 'number' ? service.ModifyIndex : 0
}

function memberOf(entry: unknown, { basename, health, family }: HealthNaming): Member | string | undefined {
  const { Node: host, Service: service, Checks: checks } = (entry ?? {}) as Record<string, unknown>
  const isAtHost = textAt(service, 'Address') === ''
  const address = textAt(isAtHost ? host : service, 'Address')
  if (address === '') return `Consul instance ${excerpt(textAt(service, 'ID'))} has no address.`
  const own = registeredIn(service, address)
  const addresses = [address, ...taggedIn(isAtHost ? host : service)]
  const member = own ?? parseMember(nodeName(basename, addressFor(family, addresses) ?? address), 'Consul')
  if (typeof member === 'string') return member
  const all = Array.isArray(checks) ? (checks as unknown[]) : []
  // Consul's own `passing` filter would drop an instance in maintenance, which would then look missing instead of leaving.
  if (all.some((check) => MAINTENANCE.test(textAt(check, 'CheckID')))) return { ...member, status: 'leaving' }
  const isPassing = all.every((check) => textAt(check, 'Status') === 'passing')
  return health === 'any' || isPassing ? member : undefined
}

/** The tagged LAN addresses. On a host each is a string, and on a service a map with an address and a port. */
function taggedIn(owner: unknown): string[] {
  const { lan_ipv4, lan_ipv6 } =
    ((owner ?? {}) as { TaggedAddresses?: Record<string, unknown> | null }).TaggedAddresses ?? {}
  return [lan_ipv4, lan_ipv6].map((each) => (typeof each === 'string' ? each : textAt(each, 'Address'))).filter(Boolean)
}
