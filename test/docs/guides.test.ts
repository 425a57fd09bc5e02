import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { parse } from 'yaml'
import { parseConfig } from '../../core/config/config.ts'
import { temporaryDirectory } from '../support/cli-process.ts'
import { blocks, localRegistry, documents, PLACEHOLDER, readDocument } from '../support/documents.ts'
import { missingPrograms } from '../support/programs.ts'

const run = promisify(execFile)

test('systemd accepts the units in infra/systemd', { skip: missingPrograms('systemd-analyze') }, async (t) => {
  const directory = await temporaryDirectory({ 'app.service': '[Service]\nExecStart=/bin/sleep 1\n' })
  t.after(() => directory.remove())
  const path = (name: string) => join(directory.path, name)
  await cp(join(import.meta.dirname, '../../infra/systemd'), directory.path, { recursive: true })
  await cp(path('sidecar-app.conf'), path('app.service.d/rollcall.conf'))
  await cp(path('controller-boot.conf'), path('controller.service.d/boot.conf'))
  const units = (await readdir(directory.path)).filter((name) => name.endsWith('.service'))
  // It only prints what it ignores, and exits with 0.
  const { stderr } = await run('systemd-analyze', ['verify', ...units.map(path)])
  assert.equal(stderr, '')
})

test('a shell can parse the commands of every document', async () => {
  const commands = (await documents()).flatMap(({ path, text }) => blocks(text, 'sh').map((body) => ({ path, body })))
  assert.ok(commands.length > 40, `${commands.length} blocks`)
  for (const { path, body } of commands) {
    await run('sh', ['-n', '-c', body.replaceAll('<URL of this repository>', 'https://git.test/rollcall')]).catch(
      ({ stderr }) => assert.fail(`${path}: ${stderr}\n${body}`),
    )
  }
})

test('every snippet of a guide that registers a node also leaves', async () => {
  const pages = (await documents()).filter(({ path }) => /^(README|docs|examples)/.test(path))
  for (const [language, registers, leaves] of [
    ['js', /await join\(/, /drain\(\)[^]*SIGTERM.*SIGINT|leave\(\)/],
    ['sh', /-X PUT/, /-X DELETE/],
  ] as const) {
    const snippets = pages.flatMap(({ text }) => blocks(text, language)).filter((body) => registers.test(body))
    assert.notDeepEqual(snippets, [])
    for (const body of snippets) assert.match(body, leaves)
  }
})

test('the config in the Lambda variables of infra/README.md is valid', async () => {
  const { Variables } = JSON.parse(blocks(await readDocument('infra/README.md'), 'json')[0] ?? '')
  const raw = JSON.parse(Variables.ROLLCALL_CONFIG.replace(PLACEHOLDER, 'a1'.repeat(32)))
  assert.deepEqual(Object.keys(parseConfig(raw, { file: 'ROLLCALL_CONFIG', env: {} }).topologies), ['web'])
})

test('the server of examples/function-hosts.md registers and lists a node, as docs/reference/api.md shows', {
  skip: missingPrograms('curl'),
}, async (t) => {
  const page = await readDocument('examples/function-hosts.md')
  const program = blocks(page, 'js').find((body) => body.startsWith('// server.js\n')) ?? assert.fail('no server.js')
  const directory = await mkdtemp(join(import.meta.dirname, 'example-'))
  t.after(() => rm(directory, { recursive: true }))
  const entries = program
    .replace('rollcall/core', '../../../core/index.ts')
    .replace('rollcall/functions', '../../../functions')
  await writeFile(join(directory, 'server.ts'), entries.replace("functions/node'", "functions/node.ts'"))
  const ROLLCALL_CONFIG = JSON.stringify(parse(await localRegistry()))
  const child = spawn(process.execPath, [join(directory, 'server.ts')], {
    cwd: directory,
    env: { ...process.env, ROLLCALL_CONFIG, PORT: '0' },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  t.after(() => child.kill('SIGKILL'))
  const [line] = (await once(createInterface(child.stdout), 'line')) as [string]
  const { url } = JSON.parse(line) as { url: string }
  const [check] = blocks(await readDocument('docs/reference/api.md'), 'sh')
  const commands = check.replaceAll('http://127.0.0.1:8787', url)
  const { stdout } = await run('sh', ['-ec', commands])
  assert.match(stdout, /"members":\[\{"node":"app@10\.0\.0\.5","status":"up"/)
})

test("the core's example in docs/reference/api.md prints what it says", async () => {
  const [example] = blocks(await readDocument('docs/reference/api.md'), 'js')
  const program = example.replace('rollcall/core', import.meta.resolve('../../core/index.ts'))
  const { stdout } = await run(process.execPath, ['--input-type=module', '--eval', program], { env: {} })
  assert.equal(stdout, example.split('// ').at(-1))
})

test('the sidecar of examples/ecs.md does not stop the task when it exits, and has the name of its node', async () => {
  const page = await readDocument('examples/ecs.md')
  const { essential, restartPolicy, command } = JSON.parse(blocks(page, 'json').at(-1) ?? '')
  assert.deepEqual([essential, restartPolicy.enabled], [false, true])
  const script = command
    .at(-1)
    .replace('/node-name.sh', 'clients/erlang/rollcall/priv/node-name.sh')
    .replace('rollcall agent', 'printenv RELEASE_NODE')
  const { stdout } = await run('/bin/sh', ['-c', script], {
    cwd: new URL('../..', import.meta.url),
    env: { PATH: process.env.PATH },
  })
  assert.match(stdout, /^shop@[\da-f.:]+\n$/)
})

test('the Cloud Run command gives the server each variable that it and its config read', async () => {
  const page = await readDocument('examples/function-hosts.md')
  const deploy = /gcloud run deploy[^`]*/.exec(page)?.[0] ?? ''
  const server = blocks(page, 'js').find((body) => body.startsWith('// server.js\n')) ?? ''
  const read = `${server}${blocks(page, 'json')[0]}`.match(/(?<=env\.|\$\{)\w+/g) ?? []
  // Cloud Run sets PORT.
  assert.deepEqual(
    read.filter((name) => !deploy.includes(`${name}=`)),
    ['PORT'],
  )
})
