// Stands in for a Cloudflare or an AWS account. It runs the commands that rollcall prints, and where one would upload,
// the real tool builds the bundle for workerd or Lambda's runtime client. As in an account, a deployment's name decides
// its URL and its storage.
import assert from 'node:assert/strict'
import { cp, mkdtemp, readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { parse } from 'smol-toml'
import { directoryWith } from '../cli/set-up.ts'
import { startWorkerd } from '../lab/bench/workerd.ts'
import { createTable, CREDENTIALS } from '../peers/aws/dynamodb-table.ts'
import { missingLambda, startHandler } from '../peers/aws/lambda.ts'
import { startMoto } from '../peers/aws/moto.ts'
import { freePort } from '../support/free-ports.ts'
import { missingPrograms } from '../support/programs.ts'
import { serveFunctionUrl, synth } from './function-hosts.ts'
import { run } from './installed.ts'

// These keep the tools off the network.
Object.assign(process.env, CREDENTIALS, { AWS_EC2_METADATA_DISABLED: 'true', AWS_ENDPOINT_URL: 'http://127.0.0.1:1' })
Object.assign(process.env, {
  WRANGLER_HIDE_BANNER: 'true',
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
})

const ROOT = join(import.meta.dirname, '../..')
const DEPLOY = /npx (?:cdk|wrangler) deploy((?: --config [\w.]+)?)/g
const NEEDS_ACCOUNT = /^npx (?:cdk bootstrap|wrangler login .*)$/
const bin = dirname(process.execPath)

/** A function that has been deployed. */
export interface Deployment {
  readonly name: string
  readonly url: string
  /** What it has logged since it was last deployed. */
  readonly log: () => string
}

/** Whether to skip the tests of a host. */
export function missingHost(host: string): string | false {
  return host === 'lambda' && (missingLambda() || missingPrograms('moto_server'))
}

// As in `run`, an `npm install` that hangs runs once more. The rest of a script may not be safe to repeat.
const NPM_WITH_RETRY = `npm() {
  [ "$1" = install ] || { command npm "$@"; return; }
  timeout --foreground -s KILL 300 npm "$@" || { [ $? = 137 ] && command npm "$@"; }
}`

/** Runs a script, and returns what it has printed on both streams. */
export function shell(script: string, cwd: string, variables: readonly string[] = []): Promise<string> {
  return run(['env', ...variables, 'sh', '-ec', `exec 2>&1\n${NPM_WITH_RETRY}\n${script}`], { cwd, bin })
}

/** Returns a function that runs printed commands, and returns the deployments that they have made. */
export async function openAccount(t: TestContext, host: string) {
  const deploy = await (host === 'worker' ? openWorkers(t) : openLambda(t))
  return async (commands: readonly string[], cwd: string): Promise<Deployment[]> => {
    const script = commands.filter((line) => !NEEDS_ACCOUNT.test(line)).join('\n')
    const output = await shell(script.replaceAll(DEPLOY, 'echo "deploy $PWD$1"'), cwd)
    const deployments = []
    for (const [, directory, options] of output.matchAll(/^deploy (\S+)(.*)/gm))
      deployments.push(await deploy(directory, options))
    assert.ok(deployments.length > 0, script)
    return deployments
  }
}

async function openWorkers(t: TestContext) {
  const running = new Map()
  t.after(() => Promise.all([...running.values()].map(({ workerd }) => workerd.end())))
  const storage = await directoryWith(t)
  return async (cwd: string, options: string): Promise<Deployment> => {
    const out = await mkdtemp(join(storage, 'bundle-'))
    await shell(`npx wrangler deploy${options} --dry-run --outdir ${out}`, cwd)
    const { name, vars = {} } = parse(await readFile(join(cwd, 'wrangler.toml'), 'utf8'))
    const { port = await freePort(), workerd: before } = running.get(name) ?? {}
    await before?.end()
    const bindings = Object.entries(vars).map(([key, text]) => `(name = "${key}", text = ${JSON.stringify(text)})`)
    const worker = { name, port, bindings, bundle: join(out, 'worker.js'), objectsIn: name }
    const workerd = await startWorkerd([worker], { root: ROOT, directory: out, storage })
    running.set(name, { port, workerd })
    let log = ''
    workerd.process.stdout.on('data', (chunk) => (log += chunk))
    return { name, url: workerd.urls.get(name), log: () => log }
  }
}

async function openLambda(t: TestContext) {
  const instances = new Map()
  const urls = new Map()
  t.after(() => Promise.all([...instances.values()].map((lambda) => lambda.close())))
  const moto = await startMoto()
  t.after(() => moto.kill())
  const bundles = await directoryWith(t)
  return async (cwd: string): Promise<Deployment> => {
    const { name } = JSON.parse(await readFile(join(cwd, 'cdk.json'), 'utf8')).context
    await rm(join(cwd, 'dist/cdk.out'), { recursive: true, force: true })
    const { code, variables } = await synth({ cwd, bin }, name)
    const copy = await mkdtemp(join(bundles, 'bundle-'))
    await cp(code, copy, { recursive: true })
    const before = instances.get(name)
    if (before === undefined) await createTable(moto.url, name)
    const own = { ROLLCALL_TABLE: name, AWS_ENDPOINT_URL: moto.url }
    const lambda = await startHandler(copy, { ...variables, ...CREDENTIALS, ...own })
    instances.set(name, lambda)
    await before?.close()
    // A function URL ends with a slash.
    if (before === undefined) urls.set(name, `${await serveFunctionUrl(t, () => instances.get(name))}/`)
    return { name, url: urls.get(name), log: lambda.logs }
  }
}

/** Sends a request to the topology `web`, or to another one. */
export function call({ url }: Deployment, token: string, { path = 'web/members', ...init } = {}): Promise<Response> {
  return fetch(new URL(`/v1/topologies/${path}`, url), { ...init, headers: { authorization: `Bearer ${token}` } })
}

export async function versionOf({ url }: Deployment): Promise<string> {
  return (await (await fetch(new URL('/healthz', url))).json()).version
}
