import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { membersDocumentSchema } from '../../core/protocol/documents.ts'
import { bundle } from '../../infra/aws/bundle.ts'
import type { Host } from '../contract/contract.ts'
import { startUpstream } from '../support/upstream.ts'
import { serveAws } from '../support/aws-server.ts'
import { createTable, CREDENTIALS } from '../peers/aws/dynamodb-table.ts'
import { missingLambda, missingStack, startHandler } from '../peers/aws/lambda.ts'
import { startMoto } from '../peers/aws/moto.ts'
import { missingPrograms } from '../support/programs.ts'
import { directoryWith } from '../cli/set-up.ts'
import { serveNames } from './command.ts'
import { run } from './installed.ts'
import { answerAws } from './sources.ts'

// wrangler reads these variables when it is loaded, and passes them on. They keep the tests off the network.
Object.assign(process.env, { CLOUDFLARE_CF_FETCH_ENABLED: 'false', WRANGLER_SEND_METRICS: 'false' })
const { createTestHarness } = await import('wrangler')

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const TABLE = 'leases'

/** A config with one topology per source. Its name is the node that the source lists. */
function configOf(sources: Readonly<Record<string, object>>): string {
  const topologies = Object.fromEntries(Object.entries(sources).map(([node, source]) => [node, { sources: [source] }]))
  return JSON.stringify({ topologies, auth: 'none' })
}

/** Checks that each topology lists the node in its name. With a registry, the node must register first. */
async function checkTopologies({ fetch }: Host, sources: Readonly<Record<string, object>>): Promise<void> {
  for (const [node, source] of Object.entries(sources)) {
    const members = `/v1/topologies/${node}/members`
    if ('registry' in source) {
      const put = await fetch(`${members}/app@${node}`, { method: 'PUT', body: '{"id":"1"}' })
      assert.equal(put.status, 200, await put.text())
    }
    const response = await fetch(members)
    const text = await response.text()
    assert.equal(response.status, 200, `${JSON.stringify(source)}: ${text}`)
    const listed = membersDocumentSchema.parse(JSON.parse(text)).members.map((member) => member.node)
    assert.deepEqual(listed, [`app@${node}`])
  }
  for (const path of ['/openapi.json', '/', '/status.css']) assert.equal((await fetch(path)).status, 200, path)
}

it('the bundle of the AWS stack reads its parameters, queries each kind of source and keeps leases in DynamoDB', {
  skip: missingStack() || missingLambda() || missingPrograms('moto_server'),
}, async (t) => {
  const asset = join(await directoryWith(t), 'asset')
  await bundle(asset)
  const upstream = await startUpstream()
  t.after(() => upstream.close())
  upstream.say('web.test', ['10.0.0.3'])
  const moto = await startMoto()
  t.after(() => moto.kill())
  await createTable(moto.url, TABLE)
  const aws = await serveAws(t, answerAws)
  const parameters = await serveAws(t, () => ({
    body: JSON.stringify({ Parameters: [{ Name: '/rollcall/STATIC', Value: 'app@10.0.0.1' }] }),
  }))

  const dns = { query: 'web.test.', types: ['A'], basename: 'app' }
  const region = { region: 'eu-west-1', basename: 'app', endpoint: aws.url }
  const sources = {
    '10.0.0.1': { static: { nodes: ['${STATIC}'] } },
    '10.0.0.2': { dns: { ...dns, server: await serveNames(t, '10.0.0.2') } },
    '10.0.0.3': { dns: { ...dns, server: upstream.server } },
    '10.0.0.4': { ec2: { ...region, tags: {} } },
    '10.0.0.5': { cloudmap: { ...region, namespace: 'prod', service: 'web' } },
    '10.0.0.6': { registry: { store: 'dynamodb', table: TABLE, endpoint: moto.url } },
  }
  const lambda = await startHandler(asset, {
    ...CREDENTIALS,
    ROLLCALL_CONFIG: configOf(sources),
    ROLLCALL_PARAMETERS: '/rollcall/STATIC',
    AWS_ENDPOINT_URL_SSM: parameters.url,
  })
  t.after(lambda.close)
  await checkTopologies(lambda, sources)
})

it('the Worker that wrangler deploys queries each kind of source and keeps leases in its objects', async (t) => {
  const output = join(await directoryWith(t), 'worker')
  const wrangler = join(ROOT, 'test/node_modules/.bin/wrangler')
  await run([wrangler, 'deploy', '--dry-run', '--outdir', output], { cwd: ROOT, bin: dirname(process.execPath) })
  // The same settings, but for the built files.
  const settings = (await readFile(join(ROOT, 'wrangler.toml'), 'utf8'))
    .replace('main = "functions/worker.ts"', 'main = "worker.js"\nno_bundle = true')
    .replace('"functions/public"', JSON.stringify(join(ROOT, 'functions/public')))
  await writeFile(join(output, 'wrangler.toml'), settings)
  const upstream = await startUpstream()
  t.after(() => upstream.close())
  upstream.say('web.test', ['10.0.0.3'])

  const sources = {
    '10.0.0.1': { static: { nodes: ['app@10.0.0.1'] } },
    '10.0.0.3': { dns: { query: 'web.test.', types: ['A'], basename: 'app', server: upstream.server } },
    '10.0.0.6': { registry: { store: 'durable-object' } },
  }
  const workers = [{ configPath: 'wrangler.toml', vars: { ROLLCALL_CONFIG: configOf(sources) } }]
  const harness = createTestHarness({ root: output, workers })
  t.after(() => harness.close())
  await harness.listen()
  const host: Host = {
    fetch: async (path, init) => await harness.fetch(path, init as never),
    close: () => harness.close(),
  }
  await checkTopologies(host, sources)
})
