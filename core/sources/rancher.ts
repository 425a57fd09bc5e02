// The options of the `rancher` source, and the parser for the metadata service of Rancher 1.6.
import * as z from 'zod/mini'
import { RollcallError } from '../common/error.ts'
import { excerpt } from '../common/excerpt.ts'
import type { Member } from '../model/member.ts'
import { nodeName, parseIpv4, parseIpv6 } from '../model/node-name.ts'
import { needsHttps, when } from '../schema/editor-rules.ts'
import { ruleError } from '../schema/errors.ts'
import { basename, name, text, timeout } from '../schema/fields.ts'
import { baseUrl, caFile, withTls } from './base-url.ts'
import type { SourceDescription } from './description.ts'
import { type ParsedResponse, collect, parseMember } from './outcome.ts'

/** Options of the `rancher` source after parsing; `timeout` in ms. */
export type RancherOptions = z.infer<typeof rancherOptionsSchema>

/** The schema of the `rancher` source's options. */
export const rancherOptionsSchema = z
  .strictObject({
    name,
    url: z._default(baseUrl, 'http://rancher-metadata'),
    caFile,
    stack: z.optional(text),
    service: z.optional(text),
    basename,
    timeout,
  })
  .check(
    withTls('url'),
    z.refine(
      ({ stack, service }) => stack === undefined || service !== undefined,
      ruleError('stack is set without service. Add service, or remove stack.'),
    ),
  )

/** Describes the `rancher` source for editors, the reference and the tests. */
export function describeRancher(): SourceDescription {
  return {
    summary: 'The containers of a Rancher 1.6 service. Replaces libcluster Rancher.',
    example: '{ stack: shop, service: web }',
    options: {
      url: 'The metadata service, which identifies containers by their source address.',
      stack: "The stack. Default: this container's.",
      service: "The service. Default: this container's.",
    },
    common: ['service'],
    secrets: [],
    shown: ['url', 'stack', 'service'],
    rule: { allOf: [needsHttps('url', true), when({ required: ['stack'] }, { required: ['service'] })] },
  }
}

// Container states of Rancher 1.6. All states that are in neither set count as up: starting, running, restarting and new ones. health_state
// does not count: an unhealthy node is still a member.
const LEAVING = new Set(['stopping', 'removing'])
const NOT_RUNNING = new Set([
  'requested',
  'creating',
  'stopped',
  'updating-stopped',
  'removed',
  'restoring',
  'purging',
  'purged',
  'erroring',
  'error',
])
const MAX_ID = 255

/** Returns the path to the metadata of the service. */
export function servicePath({ stack, service }: Pick<RancherOptions, 'stack' | 'service'>): string {
  if (service === undefined) return '/latest/self/service'
  if (stack === undefined) return `/latest/self/stack/services/${encodeURIComponent(service)}`
  return `/latest/stacks/${encodeURIComponent(stack)}/services/${encodeURIComponent(service)}`
}

/**
 * Reads the nodes in the containers of one service or of a list of services. A running container without an address gives a warning. Throws
 * `no_service` for an empty list, and `bad_answer` if this is not a service: neither means that there are no nodes.
 * https://rancher.com/docs/rancher/v1.6/en/rancher-services/metadata-service/
 */
export function readService(response: unknown, basename: string): ParsedResponse {
  const services: readonly unknown[] = Array.isArray(response) ? response : [response]
  if (services.length === 0) {
    throw new RollcallError('no_service', 'Rancher returned no service. Check the stack and service options.')
  }
  return collect(services.flatMap(containersOf).map((container) => memberOf(container, basename)))
}

function containersOf(service: unknown): readonly unknown[] {
  const { containers } = (service ?? {}) as { containers?: unknown }
  // The metadata service sends null for a service without containers.
  if (containers === null) return []
  if (Array.isArray(containers)) return containers
  const got = containers === undefined ? 'none' : `a ${typeof containers}`
  throw new RollcallError(
    'bad_answer',
    `Invalid response from Rancher: expected a service with a list of containers, got ${got}. Check the url option.`,
  )
}

function memberOf(container: unknown, basename: string): Member | string | undefined {
  const { name: called, uuid, state, ips } = (container ?? {}) as Record<string, unknown>
  const label = typeof called === 'string' ? excerpt(called) : 'without a name'
  if (typeof state === 'string' && NOT_RUNNING.has(state)) return undefined
  const [ip] = Array.isArray(ips) ? (ips as unknown[]) : []
  if (typeof ip !== 'string' || (parseIpv4(ip) ?? parseIpv6(ip)) === undefined) {
    return `The Rancher container ${label} has no IP address.`
  }
  const member = parseMember(nodeName(basename, ip), 'Rancher')
  if (typeof member === 'string') return member
  const isLeaving = typeof state === 'string' && LEAVING.has(state)
  const id = typeof uuid === 'string' && uuid.length <= MAX_ID ? uuid : undefined
  return { ...member, ...(isLeaving && { status: 'leaving' }), ...(id !== undefined && { id }) }
}
