// The discovery function of the installed package on each of its hosts, with a registry for the topology `web`.
import assert from 'node:assert/strict'
import { mkdtemp, readdir, readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { getRequestListener } from '@hono/node-server'
import { parse } from 'yaml'
import { createTable, CREDENTIALS } from '../peers/aws/dynamodb-table.ts'
import { type LambdaHost, startHandler } from '../peers/aws/lambda.ts'
import { startMoto } from '../peers/aws/moto.ts'
import { serveLoopback } from '../support/loopback.ts'
import { startServe } from '../support/serve-process.ts'
import { type Installed, installProject, run, type RunOptions } from './installed.ts'

// wrangler reads these variables when it is loaded. They keep the tests off the network.
Object.assign(process.env, { CLOUDFLARE_CF_FETCH_ENABLED: 'false', WRANGLER_SEND_METRICS: 'false' })
const { createTestHarness } = await import('wrangler')

const bin = dirname(process.execPath)
const COMMAND = 'node_modules/.bin/rollcall'
const TABLE = 'leases'

/** A discovery function that runs until the test ends. */
export interface Deployed {
  readonly url: string
  readonly token: string
}

/** Runs `rollcall serve`, with its registry in SQLite. */
export async function deployServe(t: TestContext, { directory }: Installed): Promise<Deployed> {
  const cwd = await mkdtemp(join(directory, 'project-'))
  const rollcall = join(directory, COMMAND)
  const output = await run([rollcall, 'token'], { cwd, bin })
  const [, token, sha256] = /^token +(\S+)\nsha256 +(\S+)/.exec(output) ?? assert.fail(output)
  const config = {
    topologies: { web: { sources: [{ registry: {} }] } },
    auth: [{ name: 'nodes', sha256, verbs: ['read', 'plan', 'register'] }],
  }
  const { url } = await startServe(t, config, { program: [process.execPath, rollcall] })
  return { url, token }
}

/** Runs what `init worker` writes in workerd. */
export async function deployWorker(t: TestContext, installed: Installed): Promise<Deployed> {
  const { cwd, token } = await init(installed, 'worker')
  return { url: await startWorker(t, cwd), token }
}

/** Runs a wrangler project in workerd, and returns its URL. */
export async function startWorker(t: TestContext, cwd: string): Promise<string> {
  // wrangler runs the project's check in the current directory.
  const before = process.cwd()
  process.chdir(cwd)
  const harness = createTestHarness({ root: cwd, workers: [{ configPath: 'wrangler.toml' }] })
  t.after(async () => {
    await harness.close()
    process.chdir(before)
  })
  const { url } = await harness.listen()
  return url.origin
}

/** Bundles what `init lambda` writes, and runs it in Lambda's runtime client, with moto as DynamoDB. */
export async function deployLambda(t: TestContext, installed: Installed): Promise<Deployed> {
  const { cwd, token } = await init(installed, 'lambda')
  await run(['node', '--eval', "import('./bundle.ts').then(({ bundle }) => bundle('dist'))"], { cwd, bin })
  const config = parse(await readFile(join(cwd, 'rollcall.yaml'), 'utf8'))
  const moto = await startMoto()
  t.after(() => moto.kill())
  await createTable(moto.url, TABLE)
  const url = await startFunctionUrl(t, join(cwd, 'dist'), {
    ...CREDENTIALS,
    AWS_ENDPOINT_URL: moto.url,
    ROLLCALL_CONFIG: JSON.stringify(config),
    ROLLCALL_TABLE: TABLE,
  })
  return { url, token }
}

/** Runs a bundle in Lambda's runtime client, and returns a URL that invokes it. */
export async function startFunctionUrl(
  t: TestContext,
  code: string,
  variables: Record<string, string>,
): Promise<string> {
  const lambda = await startHandler(code, variables)
  t.after(lambda.close)
  return await serveFunctionUrl(t, () => lambda)
}

/** Returns a URL that invokes whichever instance is the current one. */
export async function serveFunctionUrl(t: TestContext, current: () => Pick<LambdaHost, 'fetch'>): Promise<string> {
  async function invoke(request: Request): Promise<Response> {
    const { url, method, headers } = request
    const body = method === 'GET' ? null : await request.arrayBuffer()
    return await current().fetch(url, { method, headers, body })
  }
  const listener = getRequestListener(invoke, { overrideGlobalObjects: false })
  const { url } = await serveLoopback(t, (request, response) => void listener(request, response))
  return url
}

/** Runs `rollcall init` without a config, and `npm install` in the directory that it writes. */
async function init({ directory }: Installed, host: string): Promise<{ cwd: string; token: string }> {
  const project = await mkdtemp(join(directory, 'project-'))
  const output = await run([join(directory, COMMAND), 'init', host, '--app', 'rollcall'], { cwd: project, bin })
  const [, token] = /ROLLCALL_TOKEN=(\S+)/.exec(output) ?? assert.fail(output)
  const cwd = join(project, `rollcall-${host}`)
  await installProject({ cwd, bin })
  return { cwd, token }
}

/** Runs `cdk synth`. Returns the bundle and the variables of the function in the template. */
export async function synth({ cwd, bin }: RunOptions, stack: string, ...options: string[]) {
  await run(['npx', 'cdk', 'synth', '--quiet', ...options], { cwd, bin })
  const out = join(cwd, 'dist/cdk.out')
  const { Resources } = JSON.parse(await readFile(join(out, `${stack}.template.json`), 'utf8'))
  const id = Object.keys(Resources).find((each) => Resources[each].Type === 'AWS::Lambda::Function') ?? ''
  const asset = (await readdir(out)).find((name) => name.startsWith('asset.')) ?? ''
  return { code: join(out, asset), variables: Resources[id].Properties.Environment.Variables }
}
