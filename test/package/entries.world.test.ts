import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdir, mkdtemp, readdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import manifest from '../../package.json' with { type: 'json' }
import { membersDocumentSchema } from '../../core/protocol/documents.ts'
import type { Host } from '../contract/contract.ts'
import { openCluster } from '../support/cluster.ts'
import { blocks, documents } from '../support/documents.ts'
import { missingLambda, startHandler } from '../peers/aws/lambda.ts'
import { missingPrograms } from '../support/programs.ts'
import { serveAws } from '../support/aws-server.ts'
import { isFull, itInFullRun } from '../support/suites.ts'
import { hosts } from '../lab/runtimes/hosts.ts'
import { synth } from './function-hosts.ts'
import { installPackage, installProject, run } from './installed.ts'
import { promisedNodes } from './nodes.ts'

// wrangler reads these variables when it is loaded. They keep the tests off the network.
Object.assign(process.env, { CLOUDFLARE_CF_FETCH_ENABLED: 'false', WRANGLER_SEND_METRICS: 'false' })
Object.assign(process.env, { AWS_EC2_METADATA_DISABLED: 'true', AWS_ENDPOINT_URL: 'http://127.0.0.1:1' })
const { createTestHarness } = await import('wrangler')

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
// Each program, with the guide that contains it.
const PROGRAMS = {
  'server.js': 'examples/function-hosts.md',
  'index.mjs': 'infra/README.md',
  'controller.mjs': 'docs/guides/scheduled.md',
}
const NODES = ['app@10.0.0.1', 'app@10.0.0.2']

const nodes = promisedNodes()
const [, current] = nodes
const { directory, tarball, missing, remove } = await installPackage(current.bin)
after(remove)

/** Checks the health and the authentication of a host, and returns the members of its topology. */
async function membersFrom({ fetch }: Host): Promise<readonly string[]> {
  assert.equal(((await (await fetch('/healthz')).json()) as { status: string }).status, 'ok')
  const response = await fetch('/v1/topologies/web/members')
  assert.equal(response.status, 200)
  return membersDocumentSchema.parse(await response.json()).members.map(({ node }) => node)
}

function configOf(...sources: object[]): string {
  return JSON.stringify({ topologies: { web: { sources } }, auth: 'none' })
}

describe('the programs of the guides, beside the installed package', { skip: missing }, () => {
  const ROLLCALL_CONFIG = configOf({ static: { nodes: NODES } })

  before(async () => {
    for (const [name, page] of Object.entries(PROGRAMS)) {
      const text = await readFile(join(directory, `node_modules/rollcall/${page}`), 'utf8')
      const program = blocks(text, '\\w+').find((body) => /^(?:\/\/|#) (.*)/.exec(body)?.[1] === name)
      assert.ok(program !== undefined, `expected ${name} in ${page}`)
      await writeFile(join(directory, name), program)
    }
  })

  const runtimes = [
    ...nodes.map(({ version, bin, missing }) => {
      return { name: `Node ${version}`, command: [join(bin, 'node')], missing }
    }),
    ...hosts()
      .filter(({ name }) => ['Bun', 'Deno'].includes(name))
      .map(({ name, program, missing }) => {
        return { name, command: name === 'Deno' ? [program, 'run', '--allow-all'] : [program, 'run'], missing }
      }),
  ]
  for (const { name, command, missing } of runtimes) {
    it(`serve on ${name}`, { skip: missing }, async () => {
      const [program = '', ...args] = command
      const env = { PATH: process.env['PATH'], HOME: directory, PORT: '0', ROLLCALL_CONFIG }
      const child = spawn(program, [...args, 'server.js'], {
        cwd: directory,
        env,
        stdio: ['ignore', 'pipe', 'inherit'],
      })
      const exited = once(child, 'exit')
      try {
        const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), exited])
        const { message, url } = JSON.parse(String(line))
        assert.ok(url, message)
        const host = { fetch: (path: string) => fetch(`${url}${path}`), close: async () => {} }
        assert.deepEqual(await membersFrom(host), NODES)
      } finally {
        child.kill('SIGKILL')
        await exited
      }
    })
  }

  it('serve on AWS Lambda', { skip: missingLambda() }, async (t) => {
    const lambda = await startHandler(directory, { ROLLCALL_CONFIG })
    t.after(lambda.close)
    assert.deepEqual(await membersFrom(lambda), NODES)
    for (const path of ['/openapi.json', '/', '/status.css']) assert.equal((await lambda.fetch(path)).status, 200, path)
  })
})

const users = isFull ? nodes : [current]

for (const node of users)
  describe(`the directories that rollcall init writes, on Node ${node.version}`, {
    skip: missing || node.missing,
  }, () => {
    const { bin } = node

    /** Runs `rollcall init` in a new project, and `npm install` in the directory that it writes. */
    async function init(host: string, config: string): Promise<string> {
      const cwd = await mkdtemp(join(directory, 'project-'))
      await writeFile(join(cwd, 'rollcall.yaml'), config)
      await run([join(directory, 'node_modules/.bin/rollcall'), 'init', host, '--app', 'rollcall'], { cwd, bin })
      const made = join(cwd, `rollcall-${host}`)
      await installProject({ cwd: made, bin })
      return made
    }

    let worker = ''
    before(async () => {
      worker = await init('worker', configOf({ registry: { store: 'durable-object' } }))
    })

    itInFullRun(
      'make a controller that connects nodes from AWS Lambda, with the cookie in Parameter Store',
      {
        skip: missingLambda() || missingPrograms('erl', 'epmd'),
      },
      async (t) => {
        const cluster = await openCluster(t)
        const epmd = await cluster.epmd()
        const peers = await Promise.all(
          ['a', 'b'].map((name) => cluster.boot(`${name}@127.0.0.1`, { client: 'none', cookie: 'stored' })),
        )
        const config = `distribution: { beam: { mode: controller, cookie: "\${RELEASE_COOKIE}", epmd: { port: ${epmd.port} } } }
topologies: { web: { sources: [{ static: { nodes: [a@127.0.0.1, b@127.0.0.1] } }] } }`
        const network = ['-c', 'subnets=subnet-0a1b2c3d', '-c', 'securityGroups=sg-0a1b2c3d']
        const { code, variables } = await synth(
          { cwd: await init('lambda', config), bin },
          'rollcall-controller',
          ...network,
        )
        for (const chunk of await readdir(join(code, 'chunks'))) {
          const text = await readFile(join(code, 'chunks', chunk), 'utf8')
          assert.ok(!text.includes('TerminateInstancesCommand'), `${chunk} has the whole client of EC2`)
        }
        const { url } = await serveAws(t, () => ({
          body: JSON.stringify({ Parameters: [{ Name: '/rollcall-controller/RELEASE_COOKIE', Value: 'stored' }] }),
        }))
        const keys = { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b', AWS_REGION: 'eu-west-1' }
        const lambda = await startHandler(code, { ...variables, ...keys, AWS_ENDPOINT_URL: url })
        t.after(lambda.close)
        await lambda.invoke({})
        for (const peer of peers) assert.equal(await peer.evaluate('length(nodes())'), '1')
      },
    )

    itInFullRun('pass wrangler deploy, which refuses a config that was broken later', async (t) => {
      const deploy = () => run(['npx', 'wrangler', 'deploy', '--dry-run'], { cwd: worker, bin })
      assert.match(await deploy(), /Total Upload/)
      const file = join(worker, 'rollcall.yaml')
      const config = await readFile(file, 'utf8')
      t.after(() => writeFile(file, config))
      await writeFile(file, config.replace('durable-object', 'memory'))
      await assert.rejects(deploy(), /^(?=.*durable-object)(?=.*\bmemory\b)/m)
    })

    it('make a Worker that responds and keeps leases', async (t) => {
      // wrangler runs the check in the current directory.
      process.chdir(worker)
      t.after(() => process.chdir(ROOT))
      const harness = createTestHarness({ root: worker, workers: [{ configPath: 'wrangler.toml' }] })
      t.after(() => harness.close())
      await harness.listen()
      const host: Host = {
        fetch: async (path, init) => await harness.fetch(path, init as never),
        close: () => harness.close(),
      }
      assert.deepEqual(await membersFrom(host), [])
      const put = { method: 'PUT', body: '{"id":"1"}' }
      assert.equal((await host.fetch('/v1/topologies/web/members/app@10.0.0.1', put)).status, 200)
      assert.deepEqual(await membersFrom(host), NODES.slice(0, 1))
      for (const path of ['/openapi.json', '/', '/status.css']) assert.equal((await host.fetch(path)).status, 200, path)
    })
  })

describe('the install step of a Dockerfile gives the command, without git', { skip: missing }, () => {
  const { bin } = current

  /** Runs the lines that copy and install the tarball, with a directory as the root of the image. */
  async function checkInstallStep(dockerfile: string, context: string): Promise<void> {
    const image = await mkdtemp(join(directory, 'image-'))
    for (const name of ['tmp', 'programs']) await mkdir(join(image, name))
    for (const name of ['node', 'npm', 'sh', 'env', 'cp']) {
      const path = await run(['sh', '-c', `command -v ${name}`], { cwd: image, bin })
      await symlink(path.trim(), join(image, 'programs', name))
    }
    const lines = [...dockerfile.matchAll(/^(COPY|RUN) (.*\.tgz.*)$/gm)].map(([, instruction, rest = '']) => {
      return `${instruction === 'COPY' ? 'cp ' : ''}${rest.replace('/tmp/', `${image}/tmp/`)}`
    })
    const env = [`PATH=${image}/programs`, `npm_config_prefix=${image}`, 'npm_config_prefer_offline=true']
    await run(['env', ...env, 'sh', '-ec', lines.join('\n')], { cwd: context, bin })
    assert.equal(await run([join(image, 'bin/rollcall'), '--version'], { cwd: image, bin }), `${manifest.version}\n`)
  }

  /** Runs `init kubernetes` in a new project, and returns the directory that it writes. */
  async function initKubernetes(installedIn: string): Promise<string> {
    const cwd = await mkdtemp(join(directory, 'project-'))
    await run([join(installedIn, 'node_modules/.bin/rollcall'), 'init', 'kubernetes', '--app', 'shop'], { cwd, bin })
    return join(cwd, 'rollcall')
  }

  it('from init, whose tarball is the same from npm and from the store of pnpm', {
    skip: missingPrograms('pnpm'),
  }, async () => {
    const other = await mkdtemp(join(directory, 'pnpm-'))
    await writeFile(join(other, 'package.json'), '{ "private": true }')
    const pnpm = join(ROOT, 'test/peers/node_modules/.bin/pnpm')
    await run([pnpm, '--store-dir', join(other, 'store'), 'add', tarball], { cwd: other, bin })
    const [fromNpm, fromPnpm] = [await initKubernetes(directory), await initKubernetes(other)]
    assert.deepEqual(await readdir(fromPnpm), await readdir(fromNpm))
    await checkInstallStep(await readFile(join(fromPnpm, 'Dockerfile'), 'utf8'), fromPnpm)
  })

  itInFullRun('from the guides', async () => {
    const snippets = (await documents()).flatMap(({ text }) => blocks(text, 'dockerfile'))
    // The others are for an app's image, which has only the Erlang client.
    const dockerfiles = snippets.filter((snippet) => snippet.includes('npm install'))
    assert.ok(dockerfiles.length > 0)
    const context = await mkdtemp(join(directory, 'context-'))
    await cp(tarball, join(context, `rollcall-${manifest.version}.tgz`))
    for (const dockerfile of dockerfiles) await checkInstallStep(dockerfile, context)
  })
})
