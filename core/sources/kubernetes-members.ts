// Converts Kubernetes objects (EndpointSlices, Endpoints or Pods) to members. Each object is read on its own, so that a watch event re-reads
// only one; {@link membersOf} then merges the entries that refer to the same pod or have the same node name.
import { type Fields, fieldsOf } from '../common/json.ts'
import type { Member } from '../model/member.ts'
import { canonicalHost, isNodeName, nodeName, parseIpv4, parseIpv6 } from '../model/node-name.ts'
import { addressFor, type Family, familyOf } from './family.ts'
import { describe, type KubernetesOptions, type KubernetesResource } from './kubernetes.ts'
import type { ParsedResponse } from './outcome.ts'

/** What is needed to build node names from API objects. */
export interface KubernetesNaming {
  readonly options: KubernetesOptions
  readonly basename: string
  /** The namespace that is queried. */
  readonly namespace: string
  /** The IP family of the host in the local node's name; undefined if that host is not an address. */
  readonly family: Family | undefined
}

/** One endpoint or pod as a member. */
export interface Candidate {
  readonly member: Member
  readonly family: Family | undefined
  readonly ready: boolean
}

/** The content of one API object: its members, and a warning for each entry that was left out. */
export interface ObjectReading {
  readonly name: string
  readonly candidates: readonly Candidate[]
  readonly warnings: readonly string[]
}

// More warnings about one object do not help a reader, and an attacker may have written them.
const MAX_WARNINGS = 10

/** Reads one object of the API. Never throws: an entry without a valid node name is skipped, with a warning. */
export function readObject(object: unknown, naming: KubernetesNaming): ObjectReading {
  const { metadata } = fieldsOf(object)
  const { name } = fieldsOf(metadata)
  if (typeof name !== 'string' || name === '') {
    return { name: '', candidates: [], warnings: [`A Kubernetes object has no name (got ${describe(name)}).`] }
  }
  const warnings: string[] = []
  const candidates: Candidate[] = []
  for (const found of READERS[naming.options.resource](fieldsOf(object), naming, warnings)) {
    if (!found.ready && found.status === 'up' && naming.options.notReady === 'skip') continue
    const host = hostFor(found, naming)
    const node = nodeName(naming.basename, host.name ?? '')
    const warning = host.warning ?? (isNodeName(node) ? undefined : `the invalid node name ${describe(node)}`)
    if (warning !== undefined) {
      if (warnings.length < MAX_WARNINGS) warnings.push(`${describe(name)}: ${found.subject} has ${warning}.`)
      continue
    }
    const { status, id } = found
    const member: Member = id === undefined ? { node, status } : { node, status, id }
    candidates.push({ member, family: familyOf(found.address), ready: found.ready })
  }
  return { name, candidates, warnings }
}

/** Merges the members of all objects, each once. */
export function membersOf(readings: Iterable<ObjectReading>, naming: KubernetesNaming): ParsedResponse {
  const { family = 4 } = naming
  const warnings = new Set<string>()
  const pods = new Map<string, Candidate>()
  for (const reading of readings) {
    for (const warning of reading.warnings) warnings.add(warning)
    for (const candidate of reading.candidates) {
      // While slices are rearranged, an endpoint may be in two of them. A dual-stack pod is listed once per family.
      const key = candidate.member.id ?? `@${candidate.member.node}`
      const known = pods.get(key)
      pods.set(key, known === undefined ? candidate : mergePodEntries(known, candidate, { family, warnings }))
    }
  }
  const nodes = new Map<string, Candidate>()
  for (const candidate of pods.values()) {
    const { node } = candidate.member
    const known = nodes.get(node)
    nodes.set(node, known === undefined ? candidate : choosePod(known, candidate, warnings))
  }
  return {
    members: [...nodes.values()].map(({ member }) => member),
    warnings: [...warnings],
    emptyReasons: [{ reason: emptyMessage(naming) }],
  }
}

function emptyMessage({ options, namespace }: KubernetesNaming): string {
  const { resource, service, selector, notReady } = options
  const what = [service !== undefined && `service ${service}`, selector !== undefined && `selector ${selector}`]
  const wanted = notReady === 'skip' ? `no ready ${resource}` : `no ${resource}`
  return `${wanted} of ${what.filter(Boolean).join(' and ')} in namespace ${namespace}`
}

interface Found {
  /** The pod or address, for messages. */
  readonly subject: string
  readonly address: string
  readonly hostname: unknown
  /** The service in the pod's DNS name, if the options have none. */
  readonly service: unknown
  readonly namespace: unknown
  readonly id: string | undefined
  readonly status: Member['status']
  readonly ready: boolean
}

type MemberReader = (object: Fields, naming: KubernetesNaming, warnings: string[]) => Iterable<Found>

const READERS: Readonly<Record<KubernetesResource, MemberReader>> = {
  endpointslices: readSlice,
  endpoints: readEndpoints,
  pods: readPod,
}

/** https://kubernetes.io/docs/reference/kubernetes-api/service-resources/endpoint-slice-v1/ */
function* readSlice({ metadata, endpoints }: Fields, _naming: KubernetesNaming, warnings: string[]): Iterable<Found> {
  const { name, labels } = fieldsOf(metadata)
  const service = fieldsOf(labels)['kubernetes.io/service-name']
  for (const endpoint of listIn(endpoints, `${describe(name)}: endpoints`, warnings)) {
    const { addresses, conditions, hostname, targetRef } = fieldsOf(endpoint)
    const { ready, serving, terminating } = fieldsOf(conditions)
    yield {
      ...referenced(targetRef),
      // All addresses of an endpoint are equivalent, and clients use the first one.
      address: textOf(Array.isArray(addresses) ? addresses[0] : undefined),
      hostname,
      service,
      status: terminating === true ? 'leaving' : 'up',
      // With publishNotReadyAddresses, a headless service reports every endpoint as `ready`. `serving` has the real state.
      ready: (serving ?? ready) !== false,
    }
  }
}

/** https://kubernetes.io/docs/reference/kubernetes-api/service-resources/endpoints-v1/ */
function* readEndpoints({ metadata, subsets }: Fields, _naming: KubernetesNaming, warnings: string[]): Iterable<Found> {
  const { name, annotations } = fieldsOf(metadata)
  if (fieldsOf(annotations)['endpoints.kubernetes.io/over-capacity'] === 'truncated') {
    warnings.push(
      `Endpoints ${describe(name)} is truncated at 1,000 addresses. Set resource: endpointslices to list all.`,
    )
  }
  for (const subset of listIn(subsets, `${describe(name)}: subsets`, warnings)) {
    for (const field of ['addresses', 'notReadyAddresses']) {
      for (const entry of listIn(fieldsOf(subset)[field], `${describe(name)}: ${field}`, warnings)) {
        const { ip, hostname, targetRef } = fieldsOf(entry)
        const address = textOf(ip)
        const ready = field === 'addresses'
        yield { ...referenced(targetRef), address, hostname, service: name, status: 'up', ready }
      }
    }
  }
}

/** https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/pod-v1/ */
function* readPod(
  { metadata, spec, status }: Fields,
  { family }: KubernetesNaming,
  warnings: string[],
): Iterable<Found> {
  const { name, namespace, uid, deletionTimestamp } = fieldsOf(metadata)
  const { phase, podIP, podIPs, conditions } = fieldsOf(status)
  // The processes of this pod have ended. Another pod may have its address by now.
  if (phase === 'Failed' || phase === 'Succeeded') return
  const addresses = listIn(podIPs, `${describe(name)}: podIPs`, warnings).map((entry) => textOf(fieldsOf(entry).ip))
  const primary = podIP === undefined || podIP === '' ? addresses[0] : textOf(podIP)
  // The pod has not started: without an address it is not a node.
  if (primary === undefined) return
  const { hostname, subdomain } = fieldsOf(spec)
  const readiness = listIn(conditions, `${describe(name)}: conditions`, warnings).map(fieldsOf)
  yield {
    subject: 'the pod',
    address: addressFor(family, [primary, ...addresses]) ?? primary,
    hostname,
    service: subdomain,
    namespace,
    id: idOf(uid),
    status: deletionTimestamp === undefined || deletionTimestamp === null ? 'up' : 'leaving',
    ready: readiness.some(({ type, status }) => type === 'Ready' && status === 'True'),
  }
}

/** Reads the pod behind an endpoint. An address without a reference is valid too. */
function referenced(targetRef: unknown): Pick<Found, 'subject' | 'namespace' | 'id'> {
  const { kind, name, namespace, uid } = fieldsOf(targetRef)
  const subject = name === undefined ? 'an address' : `${kind === 'Pod' ? 'pod' : 'object'} ${describe(name)}`
  return { subject, namespace, id: idOf(uid) }
}

type Host = { readonly name: string; readonly warning?: never } | { readonly name?: never; readonly warning: string }

/** Returns the host for a node name, or why there is none. */
function hostFor(
  { address, hostname, service, namespace }: Found,
  { options, namespace: queried }: KubernetesNaming,
): Host {
  const { host, clusterDomain } = options
  const space = typeof namespace === 'string' && namespace !== '' ? namespace : queried
  if (host === 'hostname') {
    const subdomain = options.service ?? service
    if (typeof hostname !== 'string' || hostname === '')
      return { warning: 'no hostname. Use host: hostname only for pods that have one, as in a StatefulSet' }
    if (typeof subdomain !== 'string' || subdomain === '')
      return { warning: 'no service for its host name. Set the service option' }
    return { name: `${hostname}.${subdomain}.${space}.svc.${clusterDomain}` }
  }
  if (parseIpv4(address) === undefined && parseIpv6(address) === undefined) {
    return { warning: `the invalid IP address ${describe(address)}` }
  }
  if (host === 'ip') return { name: address }
  // CoreDNS reads the dashes of an IPv6 address as colons.
  return { name: `${canonicalHost(address).replaceAll(/[.:]/g, '-')}.${space}.pod.${clusterDomain}` }
}

/** Merges two entries of one pod. */
function mergePodEntries(
  a: Candidate,
  b: Candidate,
  { family, warnings }: { family: Family; warnings: Set<string> },
): Candidate {
  const leaving = a.member.status === 'leaving' ? a : b
  if (a.member.node === b.member.node) return leaving
  const [first, second] = a.member.node < b.member.node ? [a, b] : [b, a]
  if (a.family === b.family)
    warnings.add(
      `${first.member.node} and ${second.member.node} are the same pod, so only one is listed. Set the service option.`,
    )
  const chosen = a.family !== b.family && second.family === family ? second : first
  return { ...chosen, member: { ...chosen.member, status: leaving.member.status } }
}

/**
 * Chooses between two pods with one name: the ready one, because the other one has stopped or waits for its ports. If both are ready or
 * neither is, and one is leaving, the other one has taken over its name.
 */
function choosePod(a: Candidate, b: Candidate, warnings: Set<string>): Candidate {
  if (a.ready !== b.ready) return a.ready ? a : b
  const [one, other] = [a.member, b.member]
  if (one.status !== other.status) return one.status === 'up' ? a : b
  if (one.status === 'up') warnings.add(`Two pods have the node name ${one.node}.`)
  return (one.id ?? '') < (other.id ?? '') ? a : b
}

/** Reads a list that may be missing. Any other value gives a warning. */
function listIn(value: unknown, where: string, warnings: string[]): readonly unknown[] {
  if (Array.isArray(value)) return value
  if (value !== undefined && value !== null) warnings.push(`${where}: expected a list, got ${describe(value)}.`)
  return []
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

function idOf(uid: unknown): string | undefined {
  return typeof uid === 'string' && uid !== '' && uid.length <= 255 ? uid : undefined
}
