import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cp, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { gzipSync } from 'node:zlib'
import { build } from 'esbuild'
import { pack } from '../package/installed.ts'
import { assertBelowCeiling } from '../support/bundle-ceilings.ts'
import { runCli, startCli } from '../support/cli-process.ts'
import { IDLE, directoryWith } from './set-up.ts'

const run = promisify(execFile)
const ROOT = fileURLToPath(new URL('../..', import.meta.url))
// Strings that only the code of this package contains.
const LAZY = {
  hono: 'hono',
  'dns-packet': 'RECURSION_DESIRED',
  '@aws-sdk/client-ec2': 'reservationSet',
  '@aws-sdk/client-servicediscovery': 'Route53AutoNaming',
  pg: 'SCRAM-SERVER-FIRST-MESSAGE',
  'the controller': 'missedBeats',
}
const AGENT = { node: 'a@h', distribution: IDLE, topologies: { web: { sources: [{ static: { nodes: ['a@h'] } }] } } }

const FILES = {
  // The bundle must run alone: without node_modules and without the package.json of another package.
  'package.json': '{ "type": "module" }',
  'rollcall.yaml': `topologies:
  web:
    sources:
      - static: { nodes: [a@h] }
      - dns: { query: web.test., basename: a, server: "udp://127.0.0.1:1" }
      - ec2: { tags: {}, region: eu-west-1, basename: a, endpoint: "http://127.0.0.1:1" }
      - cloudmap: { region: eu-west-1, namespace: a, service: b, basename: a, endpoint: "http://127.0.0.1:1" }
      - postgres: { url: "postgres://a:b@127.0.0.1:1/c" }
`,
  'idle.yaml': AGENT,
  'listening.yaml': { ...AGENT, agent: { listen: '127.0.0.1:0' } },
}
const cwd = await directoryWith({ after }, FILES)
const bin = join(cwd, 'dist/agent/cli.js')
const BUILT = { cwd, program: [process.execPath, bin], env: { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b' } }
const rollcall = (...args: string[]) => runCli(args, BUILT)
before(async () => await cp((await pack()).dist, join(cwd, 'dist'), { recursive: true }))

/** The code that is loaded with `file`: the file itself and its static imports, recursively. */
async function codeOf(file: string, seen = new Set<string>()): Promise<string> {
  if (seen.has(file)) return ''
  seen.add(file)
  const code = await readFile(file, 'utf8')
  const imported = [...code.matchAll(/(?:\bfrom|\bimport)"(\.[^"]+)"/g)].map(([, path = '']) => join(file, '..', path))
  const others = await Promise.all(imported.map((each) => codeOf(each, seen)))
  return [code, ...others].join('\n')
}

test('the built command line runs with nothing beside it, from another directory', async () => {
  assert.match((await rollcall('--help')).stdout, /^Usage: rollcall/)
  const { version } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8'))
  assert.equal((await rollcall('--version')).stdout, `${version}\n`)
  assert.match((await rollcall('schema')).stdout, /json-schema\.org/)
})

test('the built command line reads YAML, and queries DNS, AWS and PostgreSQL', async () => {
  const { observations } = JSON.parse((await rollcall('look', '--json')).stdout)
  const [listed, asked, ...others] = observations
  assert.deepEqual(listed.members, [{ node: 'a@h', status: 'up' }])
  assert.equal(asked.error.code, 'dns_unreachable')
  for (const { source, error } of others) assert.equal(error.code, 'unreachable', `${source}: ${error.message}`)
  assert.equal(others.length, 3)
})

test('the built agent serves what it measures', async () => {
  const agent = startCli(['--config', 'listening.yaml', 'agent'], BUILT)
  const [, url] = await agent.says(/"url":"([^"]+)"/)
  assert.match(await (await fetch(`${url}/metrics`)).text(), /^rollcall_links 0$/m)
  agent.child.kill()
  await agent.ended
})

test('compiled code is kept for the next start, and a start that cannot keep it logs nothing about it', async () => {
  const home = join(cwd, 'home')
  const version = (env: Record<string, string>) => run(process.execPath, [bin, '--version'], { env })
  const { stdout } = await version({ HOME: home })
  const [kept = ''] = await readdir(join(home, '.cache/rollcall'))
  assert.notDeepEqual(await readdir(join(home, '.cache/rollcall', kept)), [])
  // A file. Not even root can create a directory inside it.
  for (const HOME of [home, bin]) assert.deepEqual(await version({ HOME }), { stdout, stderr: '' })
  assert.deepEqual(await version({}), { stdout, stderr: '' })
})

/** The chunks: their whole text, and the code that is loaded with the chunk of a given name. */
async function readChunks(): Promise<{ all: string; startOf: (name: string) => Promise<string> }> {
  const chunks = join(cwd, 'dist/agent/chunks')
  const names = await readdir(chunks)
  const texts = await Promise.all(names.map((name) => readFile(join(chunks, name), 'utf8')))
  const startOf = (name: string) => codeOf(join(chunks, names.find((each) => each.startsWith(`${name}-`)) ?? 'none'))
  return { all: texts.join('\n'), startOf }
}

test('the chunks of the start contain nothing that an idle agent does not need', async () => {
  const { all, startOf } = await readChunks()
  const started = [await codeOf(bin), await startOf('program'), await startOf('agent')].join('\n')
  for (const [name, word] of Object.entries(LAZY)) {
    assert.ok(all.includes(word), `${name} is in a chunk`)
    assert.ok(!started.includes(word), `${name} is not in the start`)
  }
  assert.ok(started.includes('source_doubted'), 'the core is in the start')
})

test('an agent loads no module of Node that it does not use', async () => {
  const script = join(cwd, 'loaded.cjs')
  await writeFile(script, `process.on('exit', () => console.log(process.moduleLoadList.join('\\n')))`)
  const config = join(cwd, 'idle.yaml')
  const loaded = (await run(process.execPath, ['-r', script, bin, 'once', '--config', config])).stdout.split('\n')
  assert.ok(loaded.includes('NativeModule child_process'))
  // The first is behind an export of util, and the second is only for the state file. Each costs 1 MB of memory.
  for (const name of ['worker_threads', 'fs/promises']) assert.ok(!loaded.includes(`NativeModule ${name}`), name)
})

test('leaving through a running agent loads a socket, but not the core, the command line or the log', async () => {
  const { startOf } = await readChunks()
  const started = [await codeOf(bin), await startOf('leave-by-agent')].join('\n')
  assert.ok(started.includes('HTTP/1.0'), 'what leaves is in it')
  for (const word of ['source_doubted', 'Usage:', 'unreadable', 'node:http', 'fetch(']) {
    assert.ok(!started.includes(word), `${word} is not in it`)
  }
})

test('the built command line stays below its ceiling', async (t) => {
  const { all } = await readChunks()
  const entry = await readFile(bin, 'utf8')
  assertBelowCeiling(t, 'command', gzipSync(entry + all).length)
})

test('the licences of all bundled packages are beside the built command line', async () => {
  const notices = await readFile(join(cwd, 'dist/agent/THIRD-PARTY-NOTICES'), 'utf8')
  const { metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints: ['cli/main.ts'],
    bundle: true,
    splitting: true,
    outdir: cwd,
    write: false,
    metafile: true,
    format: 'esm',
    platform: 'node',
    mainFields: ['module', 'main'],
    // No other chunk imports this one: see scripts/build.ts.
    external: ['bowser'],
    logLevel: 'error',
  })
  const inputs = Object.values(metafile.outputs).flatMap(({ inputs }) => Object.entries(inputs))
  const files = inputs.flatMap(([file, { bytesInOutput }]) => (bytesInOutput > 0 ? file : []))
  const names = new Set(files.flatMap((file) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file)?.[1] ?? []))
  assert.ok(names.size > 20, `${names.size} packages`)
  const sections = notices.split(/^-{80}$/m)
  for (const name of names) {
    const section = sections.find((text) => text.includes(`\n${name} `)) ?? assert.fail(`${name} has no licence`)
    assert.match(
      section,
      /Permission is hereby granted|Permission to use, copy|Apache License|Redistribution and use/,
      name,
    )
  }
})

test('the bill of materials lists all bundled and installed packages, and no development tool', async () => {
  const { stdout } = await run(process.execPath, ['scripts/sbom.ts', join(cwd, 'dist')], {
    cwd: ROOT,
    maxBuffer: 1e8,
  })
  const { bomFormat, metadata, components } = JSON.parse(stdout)
  assert.deepEqual([bomFormat, metadata.component.name], ['CycloneDX', 'rollcall'])
  const names = components.map(({ name }: { name: string }) => name)
  for (const name of ['zod', 'hono', '@aws-sdk/client-ec2', '@smithy/core']) assert.ok(names.includes(name), name)
  for (const name of ['typescript', 'esbuild', 'wrangler', 'node']) assert.ok(!names.includes(name), name)
})
