import * as z from 'zod/mini'
import { RollcallError } from '../common/error.ts'
import { excerpt } from '../common/excerpt.ts'
import type { Member } from '../model/member.ts'
import { nodeName, parseIpv4, parseIpv6 } from '../model/node-name.ts'
import { text } from '../schema/fields.ts'
import { awsOptions } from './aws.ts'
import { withTls } from './base-url.ts'
import { addressFor, type Family } from './family.ts'
import { type ParsedResponse, collect, memberNamed } from './outcome.ts'

/** Options of the `cloudmap` source after parsing; `timeout` in ms. */
export type CloudmapOptions = z.infer<typeof cloudmapOptionsSchema>

// The limit of DiscoverInstances.
const MAX_ATTRIBUTES = 10
/** The most instances in an answer of DiscoverInstances, which has no pages. */
export const MAX_INSTANCES = 1_000

/** The schema of the `cloudmap` source's options. */
export const cloudmapOptionsSchema = z
  .strictObject({
    ...awsOptions,
    namespace: text,
    service: text,
    health: z._default(z.enum(['all', 'healthy']), 'all'),
    attributes: z._default(
      z.record(text, z.string()).check(
        z.refine((attributes) => Object.keys(attributes).length <= MAX_ATTRIBUTES, {
          error: `expected at most ${MAX_ATTRIBUTES} attributes: Cloud Map takes no more`,
        }),
      ),
      {},
    ),
  })
  .check(withTls('endpoint'))

/** What the node names are made of, beside the answer. `family` is that of this node's own name. */
export interface InstanceNaming {
  readonly basename: string
  readonly family?: Family | undefined
}

/** The content of one answer of DiscoverInstances. */
export interface CloudmapResponse extends ParsedResponse {
  /** Changes when an instance is registered or deregistered, but not when its health changes. Absent if the answer has none. */
  readonly revision: number | undefined
}

/**
 * Reads the nodes in an answer of DiscoverInstances. A node is named by its registered address of this node's own family, else by the other
 * one; in a function by the IPv4 address first. The port belongs to the service, not to the distribution, and is ignored. A full answer gets a warning, since there may be more instances. Throws
 * `bad_answer` if the answer has no list.
 * https://docs.aws.amazon.com/cloud-map/latest/api/API_DiscoverInstances.html
 */
export function readInstances(answer: unknown, naming: InstanceNaming): CloudmapResponse {
  const { Instances: instances } = (answer ?? {}) as { Instances?: unknown }
  if (!Array.isArray(instances)) {
    throw new RollcallError(
      'bad_answer',
      `[cloudmap] expected a list of instances, got ${excerpt(instances)}: is endpoint one of Cloud Map?`,
    )
  }
  const { members, warnings } = collect((instances as unknown[]).map((instance) => memberOf(instance, naming)))
  const full = `[cloudmap] expected fewer than ${MAX_INSTANCES} instances, got as many as Cloud Map gives: choose by attributes`
  return {
    members,
    warnings: instances.length < MAX_INSTANCES ? warnings : [...warnings, full],
    revision: readRevision(answer),
  }
}

/** Returns the revision in an answer; undefined if there is none. */
export function readRevision(answer: unknown): number | undefined {
  const { InstancesRevision: revision } = (answer ?? {}) as { InstancesRevision?: unknown }
  return typeof revision === 'number' && Number.isFinite(revision) ? revision : undefined
}

function memberOf(instance: unknown, { basename, family }: InstanceNaming): Member | string {
  const { InstanceId: id, Attributes: attributes } = (instance ?? {}) as { InstanceId?: unknown; Attributes?: unknown }
  if (typeof id !== 'string' || id === '' || id.length > 255) {
    return `[cloudmap] expected an InstanceId, got ${excerpt(id)}`
  }
  const { AWS_INSTANCE_IPV4: ipv4, AWS_INSTANCE_IPV6: ipv6 } = (attributes ?? {}) as Record<string, unknown>
  // Use one address only: a node has one name, and the two addresses of a dual-stack host would give two.
  const addresses = [ipv4, ipv6].filter((each) => typeof each === 'string')
  const host = addressFor(
    family,
    addresses.filter((each) => (parseIpv4(each) ?? parseIpv6(each)) !== undefined),
  )
  if (host === undefined) {
    return `[cloudmap] expected AWS_INSTANCE_IPV4 or AWS_INSTANCE_IPV6 of the instance ${excerpt(id)}, got no address`
  }
  const member = memberNamed(nodeName(basename, host), 'cloudmap')
  return typeof member === 'string' ? member : { ...member, id }
}
