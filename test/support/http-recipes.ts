import { readFile } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { TestContext } from 'node:test'
import { text } from 'node:stream/consumers'
import { parse } from 'yaml'
import { serveLoopback } from './loopback.ts'
import { blocks } from './documents.ts'

/** One response of an API, and the request for it. */
interface Exchange {
  /** The method, the address without `https://`, and the body of a POST. */
  readonly request: string
  /** A header that the request must have. */
  readonly header: string
  /** The header Link of the response. */
  readonly link?: string
  readonly answer: unknown
}

interface Recipe {
  readonly exchanges: readonly Exchange[]
  readonly nodes: readonly string[]
}

const secret = 'the-secret'
const bearer = `authorization: Bearer ${secret}`
const azure = 'management.azure.com/subscriptions/SUBSCRIPTION/resourceGroups/GROUP/providers/Microsoft.Network'
const gce = 'compute.googleapis.com/compute/v1/projects/my-project/aggregated/instances?filter=labels.mesh%3Dweb'

/**
 * Answers in the form that each vendor documents, with the fields that matter here, by the heading of the recipe in
 * examples/json-apis.md. The pages of the vendors are those of December 2026.
 */
const RECIPES: Readonly<Record<string, Recipe>> = {
  // https://docs.hetzner.cloud/reference/cloud#tag/servers/list_servers
  'Hetzner Cloud': {
    exchanges: [
      {
        request: 'GET api.hetzner.cloud/v1/servers?label_selector=mesh%3Dweb&per_page=50',
        header: bearer,
        answer: {
          servers: [
            {
              id: 42,
              name: 'web-1',
              status: 'running',
              private_net: [{ network: 4711, ip: '10.0.0.2', alias_ips: [] }],
            },
            { id: 43, name: 'web-2', status: 'off', private_net: [{ network: 4711, ip: '10.0.0.3', alias_ips: [] }] },
          ],
          meta: {
            pagination: { page: 1, per_page: 50, previous_page: null, next_page: 2, last_page: 2, total_entries: 3 },
          },
        },
      },
      {
        request: 'GET api.hetzner.cloud/v1/servers?label_selector=mesh%3Dweb&per_page=50&page=2',
        header: bearer,
        answer: {
          servers: [{ id: 44, name: 'web-3', status: 'stopping', private_net: [{ network: 4711, ip: '10.0.0.4' }] }],
          meta: {
            pagination: { page: 2, per_page: 50, previous_page: 1, next_page: null, last_page: 2, total_entries: 3 },
          },
        },
      },
    ],
    nodes: ['app@10.0.0.2 up 42', 'app@10.0.0.4 leaving 44'],
  },
  // https://docs.digitalocean.com/reference/api/reference/droplets/#droplets_list
  DigitalOcean: {
    exchanges: [
      {
        request: 'GET api.digitalocean.com/v2/droplets?tag_name=web&per_page=200',
        header: bearer,
        answer: {
          droplets: [
            {
              id: 3164444,
              status: 'active',
              networks: {
                v4: [
                  { ip_address: '104.236.32.182', type: 'public' },
                  { ip_address: '10.128.192.124', type: 'private' },
                ],
                v6: [],
              },
            },
          ],
          links: { pages: { next: 'https://api.digitalocean.com/v2/droplets?page=2&per_page=200' } },
          meta: { total: 2 },
        },
      },
      {
        request: 'GET api.digitalocean.com/v2/droplets?tag_name=web&per_page=200&page=2',
        header: bearer,
        answer: {
          droplets: [{ id: 3164445, status: 'new', networks: { v4: [], v6: [] } }],
          links: { pages: { prev: 'https://api.digitalocean.com/v2/droplets?page=1&per_page=200' } },
          meta: { total: 2 },
        },
      },
    ],
    nodes: ['app@10.128.192.124 up 3164444'],
  },
  // https://techdocs.akamai.com/linode-api/reference/get-linode-instances
  Linode: {
    exchanges: [
      {
        request: 'GET api.linode.com/v4/linode/instances?page_size=500',
        header: 'x-filter: {"tags":"web"}',
        answer: {
          data: [{ id: 123, label: 'web-1', status: 'running', ipv4: ['203.0.113.1', '192.168.128.1'] }],
          page: 1,
          pages: 2,
          results: 2,
        },
      },
      {
        request: 'GET api.linode.com/v4/linode/instances?page_size=500&page=2',
        header: bearer,
        answer: {
          data: [{ id: 124, label: 'web-2', status: 'shutting_down', ipv4: ['203.0.113.2', '192.168.128.2'] }],
          page: 2,
          pages: 2,
          results: 2,
        },
      },
    ],
    nodes: ['app@192.168.128.1 up 123', 'app@192.168.128.2 leaving 124'],
  },
  // https://www.vultr.com/api/#tag/instances/operation/list-instances
  Vultr: {
    exchanges: [
      {
        request: 'GET api.vultr.com/v2/instances?tag=web&per_page=500',
        header: bearer,
        answer: {
          instances: [{ id: 'cb676a46', status: 'active', power_status: 'running', internal_ip: '10.1.96.3' }],
          meta: { total: 2, links: { next: 'bmV4dF9fMTIz', prev: '' } },
        },
      },
      {
        request: 'GET api.vultr.com/v2/instances?tag=web&per_page=500&cursor=bmV4dF9fMTIz',
        header: bearer,
        answer: {
          instances: [{ id: 'cb676a47', status: 'active', power_status: 'stopped', internal_ip: '10.1.96.4' }],
          meta: { total: 2, links: { next: '', prev: 'cHJldl9fMTIz' } },
        },
      },
    ],
    nodes: ['app@10.1.96.3 up cb676a46'],
  },
  // https://www.scaleway.com/en/developers/api/instances/ and https://www.scaleway.com/en/docs/vpc/reference-content/dns/
  // The link leaves out the beginning of the path.
  Scaleway: {
    exchanges: [
      {
        request: 'GET api.scaleway.com/instance/v1/zones/fr-par-1/servers?tags=web&per_page=100',
        header: `x-auth-token: ${secret}`,
        link: '</servers?page=2&per_page=100&tags=web>; rel="next",</servers?page=2&per_page=100&tags=web>; rel="last"',
        answer: { servers: [{ id: '3cb18e2d', name: 'web-1', state: 'running', private_ip: null }] },
      },
      {
        request: 'GET api.scaleway.com/instance/v1/zones/fr-par-1/servers?tags=web&per_page=100&page=2',
        header: `x-auth-token: ${secret}`,
        link: '</servers?page=1&per_page=100&tags=web>; rel="first",</servers?page=1&per_page=100&tags=web>; rel="previous"',
        answer: { servers: [{ id: '3cb18e2e', name: 'web-2', state: 'stopping', private_ip: null }] },
      },
    ],
    nodes: ['app@web-1.mesh.internal up 3cb18e2d', 'app@web-2.mesh.internal leaving 3cb18e2e'],
  },
  // https://developer.hashicorp.com/nomad/api-docs/services#read-service
  Nomad: {
    exchanges: [
      {
        request: 'GET 127.0.0.1:4646/v1/service/web',
        header: `x-nomad-token: ${secret}`,
        answer: [
          { ID: '_nomad-task-5f0730ca', ServiceName: 'web', AllocID: '5f0730ca', Address: '10.9.0.1', Port: 29702 },
          { ID: '_nomad-task-a831f7f2', ServiceName: 'web', AllocID: 'a831f7f2', Address: '10.9.0.2', Port: 21102 },
        ],
      },
    ],
    nodes: ['app@10.9.0.1 up 5f0730ca', 'app@10.9.0.2 up a831f7f2'],
  },
  // https://tailscale.com/api#tag/devices and https://tailscale.com/docs/features/oauth-clients
  Tailscale: {
    exchanges: [
      {
        request: `POST api.tailscale.com/api/v2/oauth/token client_id=${secret}&client_secret=${secret}`,
        header: 'content-type: application/x-www-form-urlencoded',
        answer: { access_token: 'tskey-1', token_type: 'Bearer', expires_in: 3600, scope: 'devices:core:read' },
      },
      {
        request: 'GET api.tailscale.com/api/v2/tailnet/-/devices',
        header: 'authorization: Bearer tskey-1',
        answer: {
          devices: [
            {
              nodeId: 'n1CNTRL',
              addresses: ['100.87.74.78', 'fd7a:115c:a1e0::1'],
              tags: ['tag:prod', 'tag:web'],
              connectedToControl: true,
            },
            { nodeId: 'n2CNTRL', addresses: ['100.87.74.79', 'fd7a:115c:a1e0::2'], connectedToControl: true },
            { nodeId: 'n3CNTRL', addresses: ['100.87.74.80'], tags: ['tag:web'], connectedToControl: false },
          ],
        },
      },
    ],
    nodes: ['app@100.87.74.78 up n1CNTRL'],
  },
  // https://fly.io/docs/machines/api/machines-resource/#list-machines-in-an-app
  'Fly Machines': {
    exchanges: [
      {
        request: 'GET api.machines.dev/v1/apps/my-app/machines',
        header: bearer,
        answer: [
          { id: '1781973f', instance_id: '01G3', state: 'started', private_ip: 'fdaa:0:18:a7b:196:e274:9ce1:2' },
          { id: '1781974a', instance_id: '01G4', state: 'stopped', private_ip: 'fdaa:0:18:a7b:196:e274:9ce1:3' },
        ],
      },
    ],
    nodes: ['app@fdaa:0:18:a7b:196:e274:9ce1:2 up 01G3'],
  },
  // https://pve.proxmox.com/pve-docs/api-viewer/#/cluster/resources
  Proxmox: {
    exchanges: [
      {
        request: 'GET pve.example.internal:8006/api2/json/cluster/resources?type=vm',
        header: `authorization: PVEAPIToken=${secret}`,
        answer: {
          data: [
            { id: 'qemu/101', vmid: 101, name: 'web-1', status: 'running', tags: 'prod;web', template: 0 },
            { id: 'lxc/102', vmid: 102, name: 'db-1', status: 'running', template: 0 },
          ],
        },
      },
    ],
    nodes: ['app@web-1.example.internal up qemu/101'],
  },
  // https://cloud.google.com/compute/docs/reference/rest/v1/instances/aggregatedList
  'Google Compute Engine': {
    exchanges: [
      {
        request: 'GET metadata.google.internal/computeMetadata/v1/instance/service-accounts/default/token',
        header: 'metadata-flavor: Google',
        answer: { access_token: 'ya29.1', expires_in: 3599, token_type: 'Bearer' },
      },
      {
        request: `GET ${gce}`,
        header: 'authorization: Bearer ya29.1',
        answer: {
          kind: 'compute#instanceAggregatedList',
          items: {
            'zones/europe-west1-b': {
              instances: [{ id: '71', status: 'RUNNING', networkInterfaces: [{ networkIP: '10.132.0.2' }] }],
            },
            'zones/europe-west1-c': { warning: { code: 'NO_RESULTS_ON_PAGE' } },
          },
          nextPageToken: 'CAoQ',
        },
      },
      {
        request: `GET ${gce}&pageToken=CAoQ`,
        header: 'authorization: Bearer ya29.1',
        answer: {
          kind: 'compute#instanceAggregatedList',
          items: {
            'zones/europe-west1-d': {
              instances: [{ id: '72', status: 'STOPPING', networkInterfaces: [{ networkIP: '10.132.0.3' }] }],
            },
          },
        },
      },
    ],
    nodes: ['app@10.132.0.2 up 71', 'app@10.132.0.3 leaving 72'],
  },
  // https://learn.microsoft.com/en-us/rest/api/virtualnetwork/network-interfaces/list
  // https://learn.microsoft.com/en-us/entra/identity/managed-identities-azure-resources/how-to-use-vm-token
  Azure: {
    exchanges: [
      {
        request:
          'GET 169.254.169.254/metadata/identity/oauth2/token?api-version=2018-02-01&resource=https%3A%2F%2Fmanagement.azure.com%2F',
        header: 'metadata: true',
        answer: { access_token: 'eyJ0', expires_in: '3599', token_type: 'Bearer' },
      },
      {
        request: `GET ${azure}/networkInterfaces?api-version=2023-09-01`,
        header: 'authorization: Bearer eyJ0',
        answer: {
          value: [nic({ guid: 'g1', ip: '172.20.2.4', machine: 'vm1' }), nic({ guid: 'g2', ip: '172.20.2.5' })],
          nextLink: `https://${azure}/networkInterfaces?api-version=2023-09-01&$skiptoken=a%3D`,
        },
      },
      {
        request: `GET ${azure}/networkInterfaces?api-version=2023-09-01&%24skiptoken=a%3D`,
        header: 'authorization: Bearer eyJ0',
        answer: { value: [nic({ guid: 'g3', ip: '172.20.2.6', machine: 'vm3' })] },
      },
    ],
    nodes: ['app@172.20.2.4 up g1', 'app@172.20.2.6 up g3'],
  },
}

function nic({ guid, ip, machine }: { guid: string; ip: string; machine?: string }): object {
  return {
    name: `${guid}-nic`,
    tags: { mesh: 'web' },
    properties: {
      resourceGuid: guid,
      ipConfigurations: [{ name: 'ipconfig1', properties: { privateIPAddress: ip, primary: true } }],
      ...(machine && { virtualMachine: { id: `/subscriptions/s/virtualMachines/${machine}` } }),
    },
  }
}

/** A recipe of examples/json-apis.md whose addresses lead to a server on the loopback. */
export interface ServedRecipe {
  readonly name: string
  /** The entry of `sources`. */
  readonly source: object
  /** Each node with its status and its id. */
  readonly nodes: readonly string[]
}

/** Starts a server that answers like the API of every vendor, and gives the recipes for it. `env` has their variables. */
export async function serveRecipes(t: TestContext): Promise<{ recipes: ServedRecipe[]; env: Record<string, string> }> {
  const { url } = await serveLoopback(t, (request, response) => void answer(request, response))
  const page = await readFile(new URL('../../examples/json-apis.md', import.meta.url), 'utf8')
  const variables = [...page.matchAll(/\$\{(\w+)\}/g)].map(([, name = '']) => [name, secret])
  const sections = page.slice(page.indexOf('## Recipes')).split('\n### ').slice(1)
  const recipes = sections.map((section) => {
    const name = section.slice(0, section.indexOf('\n'))
    const [block = ''] = blocks(section, 'yaml')
    // The server of the test has no certificate.
    const [source] = parse(block.replaceAll(/(url: )https?:\//g, `$1${url}`).replace(/ *caFile: .*\n/, '')) as [
      { http: object },
    ]
    return { name, source: { http: { basename: 'app', ...source.http } }, nodes: RECIPES[name]?.nodes ?? [] }
  })
  return { recipes, env: Object.fromEntries(variables) }
}

async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const body = await text(request)
  const asked = `${request.method} ${request.url?.slice(1)}${body && ` ${body}`}`
  const exchange = Object.values(RECIPES)
    .flatMap(({ exchanges }) => exchanges)
    .find((each) => each.request === asked)
  const [name = '', value] = exchange?.header.split(': ', 2) ?? []
  const isAllowed = request.headers[name] === value
  if (exchange?.link !== undefined) response.setHeader('Link', exchange.link)
  response.statusCode = exchange === undefined ? 404 : isAllowed ? 200 : 401
  response.end(JSON.stringify(response.statusCode === 200 ? exchange?.answer : { error: `unexpected: ${asked}` }))
}

/** The recipes that must be in the document. */
export const recipeNames = Object.keys(RECIPES)
