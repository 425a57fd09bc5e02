// The OpenAPI document of the HTTP API. scripts/public.ts writes it to functions/public/openapi.json, so no host bundles this file.
import { LIMITS } from './limits.ts'
import { componentSchemas, NAMED, ref } from './schemas.ts'
import { PROBLEMS, type ProblemCode } from '../http/problem.ts'

/** Creates the OpenAPI 3.1 document of the HTTP API from the schemas that the code itself uses. */
export function openapiDocument(): object {
  return {
    openapi: '3.1.0',
    info: {
      title: 'rollcall',
      version: '1',
      license: { name: 'MIT', identifier: 'MIT' },
      description: `${OVERVIEW}\n\n${LIMITS.rate}`,
    },
    servers: [{ url: '/' }],
    security: [{}, { token: [] }, { tokenHeader: [] }],
    paths: {
      '/v1/topologies': {
        get: {
          operationId: 'listTopologies',
          summary:
            'Lists the topologies that the token can read, with the last outcome of each source. Does not query the sources.',
          responses: { 200: json('The topologies.', 'Topologies'), ...problems(...DENIALS) },
        },
      },
      '/v1/topologies/{topology}/members': {
        get: {
          operationId: 'listMembers',
          summary: 'Lists the members of a topology. Queries each working source at most once per polling interval.',
          description:
            'A query like meta.zone=a filters members by their meta. Repeat a parameter to allow several values.',
          parameters: [
            TOPOLOGY,
            header('If-None-Match', 'The ETag of an earlier response. The status is 304 if the members are unchanged.'),
            {
              name: 'wait',
              in: 'query',
              description: `Long polling, together with If-None-Match: how long to wait for a change, for example 25s. ${LIMITS.wait}`,
              schema: { type: 'string', pattern: '^\\d+(\\.\\d+)?(ms|s|m|h)$' },
            },
            query('status', 'Returns only the members with one of these statuses. A failing service is leaving.', {
              type: 'array',
              items: { type: 'string', enum: ['up', 'leaving'] },
            }),
            query('times', 'Adds since and ends to each member, as the status and meta.NAME filters also do.', {
              enum: ['true'],
            }),
          ],
          responses: {
            200: {
              ...json('The members.', 'Members', MEMBER_LINES),
              headers: { ETag, ...AGES, 'Rollcall-Wait': WAIT },
            },
            304: {
              description: 'The members are unchanged. The age shows whether the sources were queried again.',
              headers: { ETag, ...AGES, 'Rollcall-Wait': WAIT },
            },
            ...problems('bad_query', ...DENIALS, 'topology_forbidden', 'unknown_topology', 'no_answer_yet'),
          },
        },
      },
      '/v1/topologies/{topology}/members/{node}': {
        get: {
          operationId: 'getMember',
          summary: 'Returns one member. since and ends are in ms since the Unix epoch.',
          parameters: [TOPOLOGY, NODE],
          responses: {
            200: { ...json('The member.', 'Member', '"member NODE STATUS [ID]"'), headers: AGES },
            ...problems(
              'bad_node',
              ...DENIALS,
              'topology_forbidden',
              'unknown_topology',
              'not_listed',
              'no_answer_yet',
            ),
          },
        },
        put: {
          operationId: 'register',
          summary: 'Registers a node or renews its lease. Renew the lease every third of ttlMs.',
          description: `${LIMITS.registry} ${FAILING} ${DRAINING}`,
          parameters: [
            TOPOLOGY,
            NODE,
            PREFER,
            query('revision', 'With true, a plain-text response has the revision line, in place of long polling.', {}),
            SINCE,
          ],
          requestBody: { required: true, ...json(LIMITS.registrationBody, 'Registration') },
          responses: {
            200: registered('The lease.'),
            ...problems(
              'bad_body',
              ...REGISTRY_DENIALS,
              'left',
              'body_too_large',
              'unsupported_media_type',
              'registry_full',
            ),
          },
        },
        delete: {
          operationId: 'leave',
          summary: 'Marks a node as leaving. It stays listed with that status for up to twice the lease duration.',
          parameters: [TOPOLOGY, NODE, PREFER, ID],
          responses: {
            200: registered('The node is leaving, or was not registered.'),
            ...problems('bad_query', ...REGISTRY_DENIALS, 'replaced'),
          },
        },
      },
      '/v1/topologies/{topology}/members/{node}/live': {
        get: {
          operationId: 'openSocket',
          summary:
            'Opens a WebSocket for the renewals of a member, and for pushed changes. Needs the read and register scopes, and Prefer: return=representation. Only on Node and Workers.',
          description: `${SOCKET_MESSAGES} ${LIMITS.socket}`,
          parameters: [
            TOPOLOGY,
            NODE,
            PREFER,
            ID,
            SINCE,
            query('probes', 'Whether the member answers probes.', { type: 'boolean' }),
          ],
          responses: {
            101: { description: 'The socket is open. That it opens or closes changes no lease by itself.' },
            ...problems('bad_query', ...REGISTRY_DENIALS, 'not_found'),
          },
        },
      },
      '/v1/topologies/{topology}/health': {
        get: {
          operationId: 'getHealth',
          summary:
            'Says whether the members are connected to each other, from their reports. The HTTP status is 200 only for connected.',
          description: LIMITS.health,
          parameters: [
            TOPOLOGY,
            query('strict', 'With false or 0, the HTTP status is 200 for degraded and unknown too.', {
              enum: ['', 'true', '1', 'false', '0'],
            }),
            query('members', 'While the largest group has fewer members up, the health has too_few_members.', {
              pattern: '^[0-9]{1,9}$',
            }),
            query('group', 'With groupBy: judges only the members with this basename.', {
              pattern: '^[!-?A-~]{1,255}$',
            }),
          ],
          responses: {
            200: json('The health.', 'Health'),
            424: json('The health, whose status is degraded or unknown.', 'Health'),
            ...problems('bad_query', ...DENIALS, 'topology_forbidden', 'unknown_topology'),
          },
        },
      },
      '/v1/topologies/{topology}/lost': {
        delete: {
          operationId: 'acknowledge',
          summary:
            'Acknowledges the lost nodes that the token could register, so that they no longer degrade the health. Needs the register scope.',
          parameters: [TOPOLOGY],
          responses: {
            200: json('The nodes that are no longer lost.', 'Acknowledged'),
            ...problems(...DENIALS, 'topology_forbidden', 'unknown_topology', 'no_registry', 'store_unavailable'),
          },
        },
      },
      '/v1/topologies/{topology}/plan': {
        post: {
          operationId: 'makePlan',
          summary:
            'Plans which nodes to connect and disconnect, with reasons. A request without state never disconnects a node.',
          parameters: [
            TOPOLOGY,
            header(
              'Content-Encoding',
              'gzip, if the body is compressed. Send it as application/octet-stream, or a Lambda function URL corrupts it. The size limit applies after decompression.',
            ),
            header('Prefer', 'With return=minimal the function only keeps the report, and makes no plan.'),
          ],
          requestBody: { required: true, ...json(LIMITS.planBody, 'PlanRequest') },
          responses: {
            200: {
              ...json('The plan. Send its state with the next request.', 'Plan', PLAN_LINES),
              headers: { ...AGES, 'Rollcall-Revision': REVISION, 'Rollcall-Wait': WAIT },
            },
            204: { description: 'The request had Prefer: return=minimal.' },
            ...problems(
              'bad_body',
              'bad_state',
              ...DENIALS,
              'topology_forbidden',
              'node_forbidden',
              'unknown_topology',
              'lists_services',
              'body_too_large',
              'unsupported_media_type',
            ),
          },
        },
      },
      '/': {
        get: {
          operationId: 'statusPage',
          summary:
            'The status page: the topologies that the token can read, with their health, sources and members. Prompts for a token.',
          responses: { 200: { description: 'The page.', content: PAGE }, ...onPage(problems(...DENIALS)) },
        },
      },
      '/healthz': {
        get: {
          operationId: 'health',
          security: [{}],
          summary: 'Liveness check. Returns the version of the function.',
          responses: { 200: status('ok', { version: { type: 'string' } }) },
        },
      },
      '/readyz': {
        get: {
          operationId: 'readiness',
          security: [{}],
          summary: 'Readiness check: whether every source has responded. Only on Node.',
          responses: { 200: status('ready'), ...problems('not_ready', 'not_found') },
        },
      },
      '/metrics': {
        get: {
          operationId: 'metrics',
          summary: 'The metrics of this instance, for the topologies that the token can read. Only on Node.',
          responses: {
            200: { description: 'The metrics.', content: text('Prometheus text format.') },
            ...problems(...DENIALS, 'not_found'),
          },
        },
      },
      '/openapi.json': {
        get: {
          operationId: 'openapi',
          security: [{}],
          summary: 'This document.',
          responses: {
            200: { description: 'OpenAPI 3.1.', content: { 'application/json': { schema: { type: 'object' } } } },
          },
        },
      },
    },
    components: {
      schemas: componentSchemas(),
      securitySchemes: {
        token: { type: 'http', scheme: 'bearer', description: 'A token from `rollcall token`.' },
        tokenHeader: {
          type: 'apiKey',
          in: 'header',
          name: 'Rollcall-Token',
          description: 'The same token, for a proxy that replaces the Authorization header.',
        },
      },
    },
  }
}

const OVERVIEW =
  'Lists the nodes of a cluster, and plans which nodes to connect and disconnect. If Accept prefers text/plain, members, plans, leases and errors are plain text: one record per line, with fields separated by single spaces. Skip lines whose first word you do not know.'
const PAGE = { 'text/html': { schema: { type: 'string' } } }
const DENIALS: ProblemCode[] = [
  'unauthenticated',
  'verb_forbidden',
  'tls_required',
  'too_many_requests',
  'auth_not_configured',
  'config',
  'internal',
]
const REGISTRY_DENIALS: ProblemCode[] = [
  ...DENIALS,
  'bad_node',
  'topology_forbidden',
  'node_forbidden',
  'unknown_topology',
  'no_registry',
  'no_answer_yet',
  'store_unavailable',
]
const TOPOLOGY = { name: 'topology', in: 'path', required: true, schema: { type: 'string' } }
const NODE = { name: 'node', in: 'path', required: true, schema: { type: 'string', ...NAMED } }
const PREFER = header(
  'Prefer',
  'With return=representation the response also includes the members document, in the same object, if the token has the read scope.',
)
const ID = {
  name: 'id',
  in: 'query',
  required: true,
  description: 'The id of the registration.',
  schema: { type: 'string', pattern: '^[!-~]{1,255}$' },
}
const SINCE = query(
  'since',
  'The revision of an earlier list. If this instance knows it, the members document repeats it in since, has only the changed entries in members, and has the names that are no longer listed in gone. Otherwise it has the whole list.',
  {},
)
const REVISION = {
  description:
    'The revision of the members that the plan is based on. GET members?wait=25s with If-None-Match: W/"<revision>" misses no later change.',
  schema: { type: 'string' },
}
const MEMBER_LINES =
  'First "outcome complete", "outcome partial" or "outcome failed", then "skipped COUNT" if names with shell syntax were skipped, then "member NODE STATUS [ID]" for each other member. A failing service is leaving.'
const PLAN_LINES =
  '"formed yes" or "formed no"; "source ID OUTCOME [CODE]"; "skipped COUNT": entries that are outside hosts, or whose name the caller cannot use (an Erlang node gets only Erlang node names, any other caller only names without shell syntax); "outside [HOST]": hosts does not allow this host of the caller, so no node dials it and minPeers is at least 1; "wildcard PATTERN": an entry for hosts that would allow that host, if its domain is private or it has no dot; "container": that host is the generated name of a container, so the node needs another name; "connect NODE REASON [HOST:PORT]"; "disconnect NODE REASON"; "leave", which overrides both; "peers [NODE...]": all members that the caller should be connected to, whether or not it is, for use while it gets no plan; "policy MINPEERS RECONNECT": minPeers or "-" if it is unset, then "yes" or "no" for reconnect; "lag MS": how long a deploy can explain that a listed node is away; "delisted NODE...": those of the peers and the caller that the sources do not list, if all are complete; "dropped NODE...": unlisted peers that have gone, unless a dial finds them running; "left NODE...": known members that are listed as leaving or have sent a leave notice; "unregistered": a registry is the only source, and lacks the caller; "leased NODE...": if a registry is the only source and none of the peers is connected, those that are Erlang nodes with a lease; "groups BASENAME...": with groupBy, the other groups, which the caller names in otherGroups of its report while it is visibly connected to them; "revision REVISION": a hash of the responses of the sources and the rules of the topology, to compare with that of a renewal; "rest MS BACKOFF [NODE...]": a caller that redials these nodes at least every BACKOFF ms needs no plan for MS, unless the revision or a connection to a member changes; "recheck MS": request the next plan after that time, or when something changes; finally "state JSON". If the last line has no line break, the response is truncated: ignore it.'
const FAILING =
  'A service whose check fails renews with status: failing. It keeps its lease, and is listed with status: leaving and failing: true. Call it only while no other service is up.'
const DRAINING =
  'A service that is about to stop renews with status: leaving and draining: true. It then takes the lease from no other id, and the response has drained: true once every other process has confirmed that on its WebSocket, or another one serves its address.'
const SOCKET_MESSAGES =
  'A message is a line of JSON and a body. The function sends {ticket} with the changes since the given revision, and then {} with each further change, both as a members document. The member renews with {ticket, query, headers} and the body of its PUT, and gets {ticket, status, headers} with the response. It confirms a change that has a leaving member, or has removed a peer, with {revision}. With probes=true, it may get {probe, ref}: it then connects to the address of the peer named in probe, and sends {ref, result} with open, closed or unknown. If a socket is lost, and the members that have connected to its address before now fail to, its node is listed with status: leaving and crashed: true, until it renews or one of them connects.'
const WAIT = {
  description: 'no: long polling is unavailable, so the host responds at once.',
  schema: { const: 'no' },
}
const ETag = { description: 'W/"<revision>".', schema: { type: 'string' } }
const AGES = {
  Age: { description: 'The age of the oldest source response, in seconds.', schema: { type: 'integer' } },
  'Rollcall-Age-Ms': { description: 'The same age in ms.', schema: { type: 'number' } },
}

function header(name: string, description: string): object {
  return { name, in: 'header', description, schema: { type: 'string' } }
}

function query(name: string, description: string, values: object): object {
  return { name, in: 'query', description, schema: { type: 'string', ...values } }
}

function json(description: string, name: string, lines?: string): object {
  return { description, content: { 'application/json': { schema: ref(name) }, ...(lines && text(lines)) } }
}

function text(description: string): object {
  return { 'text/plain': { schema: { type: 'string', description } } }
}

/** The response to a change of the registry. It includes the members document if the caller prefers that. */
function registered(description: string): object {
  const either = { anyOf: [ref('Registered'), { allOf: [ref('Registered'), ref('Members')] }] }
  return {
    description,
    headers: {
      ...AGES,
      'Preference-Applied': { schema: { const: 'return=representation' } },
      'Rollcall-Live': { description: 'The member may open a WebSocket.', schema: { const: 'yes' } },
    },
    content: {
      'application/json': { schema: either },
      ...text(
        '"ttl MS", the lease duration. With revision=true, also "revision REVISION": request a plan if the last one has another. ' +
          '"duplicate yes|no MS" follows if another running node has this name: whether that has outlasted a deploy, ' +
          'and for how long this node should dial nobody while it has no peer. JSON has both in duplicate.',
      ),
    },
  }
}

/** Adds the page to the error responses: it shows the error, and a form for the token. */
function onPage(responses: Record<string, { content?: object }>): Record<string, object> {
  const add = ([number, response]: [string, { content?: object }]) => [
    number,
    { ...response, content: { ...response.content, ...PAGE } },
  ]
  return Object.fromEntries(Object.entries(responses).map(add))
}

function status(value: string, more: object = {}): object {
  const properties = { status: { const: value }, ...more }
  return {
    description: value,
    content: { 'application/json': { schema: { type: 'object', properties, required: ['status'] } } },
  }
}

/** Describes the error responses, with the codes grouped by status. */
function problems(...codes: ProblemCode[]): Record<string, object> {
  const byStatus = Object.groupBy(codes, (code) => PROBLEMS[code])
  return Object.fromEntries(
    Object.entries(byStatus).map(([number, group]) => [
      number,
      {
        description: `code: ${group?.join(', ')}`,
        content: { 'application/problem+json': { schema: ref('Problem') }, ...text('"CODE [function] DETAIL"') },
      },
    ]),
  )
}
