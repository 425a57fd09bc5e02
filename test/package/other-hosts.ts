import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, mkdtemp, readFile, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { createClient } from '../../clients/typescript/client.ts'
import { hosts } from '../lab/runtimes/hosts.ts'
import { missingTools, OLDEST_DENO } from '../peers/javascript/tools.ts'
import { type Postgres, startPostgres } from '../peers/postgres/postgres.ts'
import { blocks, PLACEHOLDER } from '../support/documents.ts'
import { freePort } from '../support/free-ports.ts'
import { missingPrograms } from '../support/programs.ts'
import { until } from '../support/until.ts'
import { serveNames } from './command.ts'
import { type Installed, run } from './installed.ts'

const MODULES = join(import.meta.dirname, '../../node_modules')
const TOKEN = 'the-token-of-this-test'
const NODE = process.execPath
const deno = hosts().find(({ name }) => name === 'Deno')

/** Serves the handler that a module exports, as Vercel and Netlify do. */
function adapterFor(file: string, handler: string): string[] {
  const program = `import { serve } from '@hono/node-server'
    import exported from './${file}'
    serve({ fetch: (request) => ${handler}(request), port: Number(process.env.PORT), overrideGlobalObjects: false })`
  return [NODE, '--input-type=module', '--eval', program]
}

/** Runs the programs of examples/function-hosts.md. */
export function describeOtherHosts({ directory, root, missing }: Installed): void {
  describe('examples/function-hosts.md', { skip: missing || missingPrograms('postgres') }, () => {
    let [page, cwd] = ['', '']
    let postgres: Postgres

    before(async () => {
      page = await readFile(join(root, 'examples/function-hosts.md'), 'utf8')
      cwd = await mkdtemp(join(directory, 'hosts-'))
      // Node resolves rollcall's own imports from its real path, and other tests need the package without pg.
      await run(['cp', '-r', join(directory, 'node_modules'), join(directory, 'package.json'), cwd], {
        cwd,
        bin: dirname(NODE),
      })
      await symlink(join(MODULES, 'pg'), join(cwd, 'node_modules/pg'))
      for (const program of blocks(page, 'js')) {
        const file = join(cwd, /^\/\/ (.*)/.exec(program)[1])
        await mkdir(dirname(file), { recursive: true })
        await writeFile(file, program)
      }
      postgres = await startPostgres()
    })
    after(() => postgres?.remove())

    /** Starts two instances. A node registers at the first, and the second must list it beside the node that DNS has. */
    async function check(t: TestContext, topology: string, [program, ...args]: string[], path: string, source?) {
      const config = JSON.parse(
        blocks(page, 'json')[0].replace(PLACEHOLDER, createHash('sha256').update(TOKEN).digest('hex')),
      )
      const dns = { query: 'web.test.', types: ['A'], basename: 'app', server: await serveNames(t, '10.0.0.2') }
      config.topologies = { [topology]: { sources: [...config.topologies.web.sources, source ?? { dns }] } }

      async function start() {
        const port = await freePort()
        const own = { BIND: '127.0.0.1', PORT: String(port), HOME: cwd }
        const env = { ...own, DATABASE_URL: postgres.url, ROLLCALL_CONFIG: JSON.stringify(config) }
        const child = spawn(program, args, { cwd, env })
        let output = ''
        for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
        const exited = once(child, 'exit')
        t.after(() => child.kill('SIGKILL'))
        const url = `http://127.0.0.1:${port}${path}`
        await until('the host to respond', async () => (await fetch(`${url}/healthz`)).ok, {
          timeoutMs: 60_000,
          hint: () => output,
        })
        return { url, child, exited, client: createClient({ url, topology, token: TOKEN, timeoutMs: 60_000 }) }
      }

      const [one, other] = await Promise.all([start(), start()])
      await one.client.register({ node: 'app@10.0.0.1', id: '1' })
      await until(
        'the other instance to list both nodes',
        async () => {
          const { members, sources } = await other.client.members()
          assert.deepEqual(
            members.map(({ node }) => node),
            ['app@10.0.0.1', 'app@10.0.0.2'],
            JSON.stringify(sources),
          )
          return true
        },
        { timeoutMs: 60_000 },
      )
      const headers = { authorization: `Bearer ${TOKEN}` }
      const renewal = { method: 'PUT', body: '{"id":"1"}' }
      const member = `/v1/topologies/${topology}/members/app@10.0.0.1`
      // A body of this size waits in the token's queue.
      const plan = { method: 'POST', body: '{"self":"app@10.0.0.1","connected":[]}'.padEnd(200_000) }
      for (const [route, request] of [
        ['/openapi.json'],
        ['/status.css'],
        ['/', { headers }],
        [member, { ...renewal, headers: { ...headers, prefer: 'return=representation' } }],
        [`${member}?revision=true`, { ...renewal, headers: { ...headers, accept: 'text/plain' } }],
        [`/v1/topologies/${topology}/plan`, { ...plan, headers }],
      ] as const) {
        assert.equal((await fetch(one.url + route, request)).status, 200, route)
      }
      return one
    }

    it('has a server for Cloud Run, which exits on SIGTERM', async (t) => {
      const { child, exited } = await check(t, 'cloud-run', [NODE, 'server.js'], '')
      child.kill('SIGTERM')
      assert.deepEqual(await exited, [0, null])
    })

    it('has a function for Vercel', async (t) => {
      await check(t, 'vercel', adapterFor('api/rollcall.js', 'exported.fetch'), '/rollcall')
    })

    it('has a function for Netlify', async (t) => {
      await check(t, 'netlify', adapterFor('netlify/functions/rollcall.js', 'exported'), '/rollcall')
    })

    it('has a bundle for Supabase, which runs on Deno, also in its version', {
      skip: deno.missing || missingTools(),
    }, async (t) => {
      const commands = blocks(page, 'sh').find((text) => text.includes('supabase functions deploy'))
      const local = commands.replace(/^npx supabase .*/m, '').replace('npx esbuild', join(MODULES, '.bin/esbuild'))
      await run(['sh', '-ec', local], { cwd, bin: dirname(NODE) })
      const functionPath = 'supabase/functions/rollcall'
      // Supabase chooses the address, as this does.
      const host = `const { serve, env } = Deno
        Deno.serve = (handler) => serve({ hostname: '127.0.0.1', port: Number(env.get('PORT')) }, handler)
        await import('./${functionPath}/index.ts')`
      await writeFile(join(cwd, 'supabase-host.js'), host)
      // Deno takes pg from node_modules, and downloads nothing.
      const flags = [
        '--allow-all',
        '--node-modules-dir=manual',
        '--no-config',
        `--import-map=${functionPath}/deno.json`,
      ]
      const args = ['run', ...flags, 'supabase-host.js']
      await check(t, 'deno', [deno.program, ...args], '/rollcall')
      // Supabase has Deno 2.1, which lacks the additions of ES2026. The dns source does not work there over UDP.
      await check(t, 'supabase', [OLDEST_DENO, ...args], '/rollcall', { static: { nodes: ['app@10.0.0.2'] } })
    })
  })
}
