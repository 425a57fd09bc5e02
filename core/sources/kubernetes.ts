// The options of the `kubernetes` source, and the parsers for the API server's list pages and watch events. kubernetes-members.ts converts the
// objects to members.
import * as z from 'zod/mini'
import { RollcallError } from '../common/error.ts'
import { fieldsOf } from '../common/json.ts'
import { excerpt } from '../common/excerpt.ts'
import { isLoopback } from '../model/node-name.ts'
import { has, serverIs, when, without } from '../schema/editor-rules.ts'
import { ruleError } from '../schema/errors.ts'
import { basename, name, text } from '../schema/fields.ts'
import { baseUrl, caFile, withTls } from './base-url.ts'
import type { SourceDescription } from './description.ts'

/** Options of the `kubernetes` source after parsing. */
export type KubernetesOptions = z.infer<typeof kubernetesOptionsSchema>
/** The kind of API object that the source lists. */
export type KubernetesResource = KubernetesOptions['resource']

// RFC 1123, the rule for names of namespaces and services in Kubernetes.
const label = z
  .string()
  .check(
    z.regex(/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/, { error: 'expected a name of lower case letters, digits and -' }),
  )

/** The schema of the `kubernetes` source's options. */
export const kubernetesOptionsSchema = z
  .strictObject({
    name,
    resource: z._default(z.enum(['endpointslices', 'endpoints', 'pods']), 'endpointslices'),
    selector: z.optional(text),
    service: z.optional(label),
    namespace: z.optional(label),
    basename,
    host: z._default(z.enum(['ip', 'dns', 'hostname']), 'ip'),
    notReady: z._default(z.enum(['include', 'skip']), 'include'),
    clusterDomain: z._default(text, 'cluster.local'),
    server: z.optional(baseUrl),
    tokenFile: z.optional(text),
    caFile,
    watch: z._default(z.boolean(), true),
  })
  .check(
    z.refine(
      ({ resource, selector }) => resource !== 'pods' || selector !== undefined,
      ruleError('resource: pods needs a label selector. Add one, like selector: app=web.', 'selector'),
    ),
    z.refine(
      ({ selector, service }) => selector !== undefined || service !== undefined,
      ruleError('neither service nor selector is set. Add the name of a service, or a label selector.', 'service'),
    ),
    z.refine(
      ({ server, tokenFile }) => tokenFile === undefined || server === undefined || isPrivate(server),
      ruleError('an http:// server would expose the token on the network. Use an https:// server.', 'tokenFile'),
    ),
    withTls('server'),
  )

/** Describes the `kubernetes` source for editors, the reference and the tests. */
export function describeKubernetes(): SourceDescription {
  return {
    summary: 'The pods behind a service, or with a label. Replaces libcluster Kubernetes in all its modes.',
    example: '{ service: app-headless }',
    options: {
      resource:
        'The objects to list. Endpoints (deprecated since Kubernetes 1.33) hold at most 1,000 addresses and do not mark terminating pods, which are then redialled.',
      selector: 'A label selector for the `resource`, like app=web,tier in (a,b). Required for pods.',
      service: 'The service whose endpoints are the nodes. With pods, only used in host names.',
      namespace: "The namespace. Default: the pod's namespace.",
      host: "The host in node names: the address (ip), 10-0-0-1.<namespace>.pod.<clusterDomain> (dns), or a StatefulSet's <hostname>.<service>.<namespace>.svc.<clusterDomain> (hostname).",
      notReady: 'Whether to list unready pods. Include them if readiness depends on joining the cluster.',
      clusterDomain: "The cluster's DNS domain.",
      server: 'The API server URL, like http://127.0.0.1:8001 for kubectl proxy. Default: in-cluster.',
      tokenFile: "The token file, reread at each use because tokens rotate. Default: the service account's.",
      caFile: "The API server's CA certificates. Default: the service account's.",
      watch: 'Watch for changes instead of polling.',
    },
    common: ['selector', 'service', 'namespace'],
    secrets: [],
    shown: ['selector', 'service', 'namespace', 'clusterDomain', 'server', 'tokenFile', 'caFile'],
    rule: {
      anyOf: [{ required: ['selector'] }, { required: ['service'] }],
      allOf: [
        when(has('resource', 'pods'), { required: ['selector'] }),
        when(serverIs('^http://'), without('caFile')),
        when(serverIs('^http://(?!127\\.|localhost\\b|\\[::1\\])'), without('tokenFile')),
      ],
    },
  }
}

/** One kind of object in the API: its path, and the `kind` of its lists. */
export interface KubernetesKind {
  readonly group: '' | 'discovery.k8s.io'
  readonly path: string
  readonly listKind: string
}

/** The API details of each resource. */
export const kubernetesKinds: Readonly<Record<KubernetesResource, KubernetesKind>> = {
  endpointslices: { group: 'discovery.k8s.io', path: '/apis/discovery.k8s.io/v1', listKind: 'EndpointSliceList' },
  endpoints: { group: '', path: '/api/v1', listKind: 'EndpointsList' },
  pods: { group: '', path: '/api/v1', listKind: 'PodList' },
}

/** One page of a list. `next` is empty on the last page. */
export interface ListPage {
  readonly items: readonly unknown[]
  readonly resourceVersion: string
  readonly next: string
}

/** One event of a watch. */
export type WatchEvent =
  | { readonly type: 'set'; readonly object: unknown; readonly resourceVersion: string }
  | { readonly type: 'deleted'; readonly name: string; readonly resourceVersion: string }
  | { readonly type: 'bookmark'; readonly resourceVersion: string }
  | { readonly type: 'error'; readonly status: number; readonly message: string }

/** Returns the selectors that limit the response to the wanted objects, by query parameter. */
export function selectorsOf({ resource, selector, service }: KubernetesOptions): Record<string, string> {
  const bySlice = resource === 'endpointslices' && service !== undefined ? `kubernetes.io/service-name=${service}` : ''
  const labels = [selector, bySlice].filter(Boolean).join(',')
  return {
    ...(labels !== '' && { labelSelector: labels }),
    ...(resource === 'endpoints' && service !== undefined && { fieldSelector: `metadata.name=${service}` }),
  }
}

/** Reads one page of a list. Throws `bad_answer` if it is not a list: it must not count as an empty one. */
export function readPage(document: unknown, { listKind }: KubernetesKind): ListPage {
  const { kind, items, metadata } = fieldsOf(document)
  if (kind !== listKind) throw invalidResponse(`a ${listKind}, got ${describe(kind)}`)
  const { resourceVersion, continue: next = '' } = fieldsOf(metadata)
  // A watch without a version would start at any point.
  if (typeof resourceVersion !== 'string' || resourceVersion === '') {
    throw invalidResponse(`a resourceVersion, got ${describe(resourceVersion)}`)
  }
  if (typeof next !== 'string') throw invalidResponse(`a continue token, got ${describe(next)}`)
  // Go writes an empty list as null.
  if (items !== null && !Array.isArray(items)) throw invalidResponse(`a list under items, got ${describe(items)}`)
  return { items: items ?? [], resourceVersion, next }
}

/** Reads one event of a watch. Throws `bad_answer` if the event cannot be applied: the list would be wrong without it. */
export function readEvent(document: unknown): WatchEvent {
  const { type, object } = fieldsOf(document)
  const { metadata, code, message } = fieldsOf(object)
  if (type === 'ERROR') {
    // The status becomes part of an error code.
    const status = typeof code === 'number' && /^[45]\d\d$/.test(String(code)) ? code : 500
    return { type: 'error', status, message: typeof message === 'string' ? message : '' }
  }
  const { resourceVersion, name } = fieldsOf(metadata)
  const kind = type === 'ADDED' || type === 'MODIFIED' ? 'set' : type === 'DELETED' ? 'deleted' : 'bookmark'
  if (kind === 'bookmark' && type !== 'BOOKMARK')
    throw invalidResponse(`an event of a known type, got ${describe(type)}`)
  if (typeof resourceVersion !== 'string' || resourceVersion === '') {
    throw invalidResponse(`an event with a resourceVersion, got ${describe(resourceVersion)}`)
  }
  if (kind === 'bookmark') return { type: kind, resourceVersion }
  if (typeof name !== 'string' || name === '') throw invalidResponse(`an object with a name, got ${describe(name)}`)
  return kind === 'deleted' ? { type: kind, name, resourceVersion } : { type: kind, object, resourceVersion }
}

/**
 * Whether one resourceVersion is lower than another: the server's data is then older than what it gave before. Non-numeric versions
 * cannot be compared. https://kubernetes.io/docs/reference/using-api/api-concepts/#resource-versions
 */
export function isOlderVersion(version: string, held: string): boolean {
  if (!/^\d+$/.test(version) || !/^\d+$/.test(held)) return false
  return version.length === held.length ? version < held : version.length < held.length
}

/** Describes a value for a message, on one line. */
export function describe(value: unknown): string {
  if (value === undefined) return 'nothing'
  if (typeof value === 'string') return excerpt(value)
  return value === null ? 'null' : Array.isArray(value) ? 'a list' : `a value of type ${typeof value}`
}

function isPrivate(server: string): boolean {
  const [, host = ''] = /^http:\/\/(\[[^\]]*\]|[^:/]+)/.exec(server) ?? []
  return !server.startsWith('http://') || isLoopback(host)
}

function invalidResponse(comparison: string): RollcallError {
  return new RollcallError(
    'bad_answer',
    `Invalid response from Kubernetes: expected ${comparison}. Check that the server is a Kubernetes API server.`,
  )
}
