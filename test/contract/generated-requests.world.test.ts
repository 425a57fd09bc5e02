import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { parseConfig } from '../../core/config/config.ts'
import { serve } from '../../functions/node.ts'
import { createMemoryLog } from '../support/scripted.ts'
import { run } from '../package/installed.ts'
import { isFull } from '../support/suites.ts'
import { missingPrograms } from '../support/programs.ts'
import { TOKEN } from './contract.ts'
import { startHarness } from './harness.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const DOCUMENT = join(ROOT, 'functions/public/openapi.json')
const MODULES = join(ROOT, 'test/peers/node_modules')
const REQUESTS = 10
// By default, schemathesis expects neither 413 for an invalid body nor 424 for a valid request.
const SETTINGS = `[checks]
negative_data_rejection.expected-statuses = [400, 401, 403, 404, 405, 409, 413, 429, 503]

[[operations]]
include-operation-id = "getHealth"
checks.positive_data_acceptance.expected-statuses = [200, 404, 424]
`

interface Served {
  readonly url: string
  /** Paths of the document that only other hosts have. */
  readonly lacks?: readonly string[]
  readonly close: () => Promise<void>
}

function configOf(store: string): object {
  const sha256 = createHash('sha256').update(TOKEN).digest('hex')
  return {
    topologies: {
      web: { groupBy: 'basename', sources: [{ registry: { store } }, { static: { nodes: ['app@10.0.0.1'] } }] },
    },
    auth: [{ name: 'all', sha256, verbs: ['read', 'plan', 'register'] }],
  }
}

const hosts: Record<string, () => Promise<Served>> = {
  Node: async () => {
    const config = parseConfig(configOf('memory'), { file: 'test', env: {} })
    return await serve({ config, log: createMemoryLog(), port: 0 })
  },
  workerd: async () => {
    const harness = startHarness({ ROLLCALL_CONFIG: JSON.stringify(configOf('durable-object')) })
    const { url } = await harness.listen()
    return { url: new URL(url).origin, lacks: ['/readyz', '/metrics'], close: () => harness.close() }
  },
}

async function directoryOf(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-requests-'))
  t.after(() => rm(directory, { recursive: true }))
  return directory
}

for (const [host, start] of Object.entries(hosts).filter(([name]) => isFull || name === 'Node')) {
  const skip = missingPrograms('schemathesis')
  test(`${host} answers requests that schemathesis makes from the OpenAPI document as that document says`, {
    skip,
  }, async (t) => {
    const { url, lacks = [], close } = await start()
    t.after(close)
    const directory = await directoryOf(t)
    await writeFile(join(directory, 'schemathesis.toml'), SETTINGS)
    const args = ['run', `${url}/openapi.json`, '--header', `Authorization: Bearer ${TOKEN}`, '--checks', 'all']
    // A caller may wait 30 s for a change, and a busy machine may be slow.
    const patience = ['--request-timeout=60', '--max-response-time=60', '--suppress-health-check=too_slow']
    const bounds = ['--max-examples', String(REQUESTS), '--seed', '1', '--no-shrink', ...patience]
    const parts = ['--phases', 'coverage,fuzzing', ...lacks.flatMap((path) => ['--exclude-path', path])]
    const { promise, resolve } = Promise.withResolvers<{ code: unknown; output: string }>()
    execFile('schemathesis', [...args, ...bounds, ...parts], { cwd: directory }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, output: stdout + stderr }),
    )
    const { code, output } = await promise
    assert.equal(code, 0, output)
    assert.ok(output.includes(`Tested: ${13 - lacks.length}`), output)
  })
}

// Each program registers a node with the generated client, and prints the nodes that are listed then.
const PROGRAMS = {
  'call.mts': `
import createClient from 'openapi-fetch'
import type { paths } from './api.ts'

const [, , baseUrl = '', token] = process.argv
const client = createClient<paths, 'application/json' | 'application/problem+json'>({ baseUrl, headers: { Authorization: 'Bearer ' + token } })
const path = { topology: 'web', node: 'app@10.0.0.2' }
await client.PUT('/v1/topologies/{topology}/members/{node}', { params: { path }, body: { id: '1' } })
const { data, error } = await client.GET('/v1/topologies/{topology}/members', { params: { path } })
const nodes: string[] | undefined = data?.members.map(({ node }) => node)
console.log(nodes?.join(' ') ?? error?.code)
`,
  'call.py': `
import sys
from client import AuthenticatedClient
from client.api.default import list_members, register
from client.models import Members, Registration

client = AuthenticatedClient(base_url=sys.argv[1], token=sys.argv[2])
register.sync("web", "app@10.0.0.2", client=client, body=Registration(id="1"))
answer = list_members.sync("web", client=client)
print(*[member.node for member in answer.members] if isinstance(answer, Members) else [answer])
`,
}
const LISTED = 'app@10.0.0.1 app@10.0.0.2\n'

async function serveFor(t: TestContext): Promise<{ directory: string; call: [url: string, token: string] }> {
  const directory = await directoryOf(t)
  for (const [name, text] of Object.entries(PROGRAMS)) await writeFile(join(directory, name), text)
  const { url, close } = await (hosts['Node'] ?? assert.fail())()
  t.after(close)
  return { directory, call: [url, TOKEN] }
}

test('a TypeScript client that openapi-typescript makes has types that compile, and works', {
  skip: missingPrograms('openapi-typescript'),
}, async (t) => {
  const { directory, call } = await serveFor(t)
  const options = { cwd: directory, bin: join(ROOT, 'node_modules/.bin') }
  await symlink(MODULES, join(directory, 'node_modules'))
  await run(['openapi-typescript', DOCUMENT, '-o', 'api.ts'], { cwd: directory, bin: join(MODULES, '.bin') })
  const strict =
    '--noEmit --strict --exactOptionalPropertyTypes --target es2024 --lib es2024,dom --module nodenext'.split(' ')
  const types = ['--allowImportingTsExtensions', '--typeRoots', join(ROOT, 'node_modules/@types'), '--types', 'node']
  assert.equal(await run(['tsc', ...strict, ...types, 'call.mts'], options), '')
  assert.equal(await run(['node', 'call.mts', ...call], options), LISTED)
})

test('a Python client that openapi-python-client makes can be imported, and works', {
  skip: missingPrograms('openapi-python-client'),
}, async (t) => {
  const { directory, call } = await serveFor(t)
  // Its libraries belong to the Python beside it.
  const program = await run(['sh', '-c', 'command -v openapi-python-client'], { cwd: directory, bin: '' })
  const options = { cwd: directory, bin: dirname(program) }
  const printed = await run(
    ['openapi-python-client', 'generate', '--path', DOCUMENT, '--meta', 'none', '--output-path', 'client'],
    options,
  )
  assert.equal(printed, 'Generating client\n', 'expected no warning about a part of the document')
  assert.equal(await run(['python3', 'call.py', ...call], options), LISTED)
})
