import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { runCli, startCli } from '../support/cli-process.ts'
import { freePort } from '../support/free-ports.ts'
import { missingPrograms } from '../support/programs.ts'
import { describeInFullRun, isFull } from '../support/suites.ts'
import { checkBundles } from './bundlers.ts'
import { ALONE, checkFirstSteps, statusUrl } from './command.ts'
import { checkLibrary, checkTypes, writeConsumer } from './library.ts'
import { type Image, replayDockerfile } from './image.ts'
import { commandOf, installPackage, run } from './installed.ts'
import { oldestNode, promisedNodes } from './nodes.ts'
import { startSurroundings, type Surroundings } from './surroundings.ts'
import { checkWholeCommand } from './whole-command.ts'

const BINARY = fileURLToPath(new URL('../../scripts/binary.ts', import.meta.url))

const skip = missingPrograms('erl', 'openssl', 'moto_server', 'postgres')
const nodes = promisedNodes()
const oldest = oldestNode()
const [, { bin }] = nodes
const installed = await installPackage(oldest.missing ? bin : oldest.bin)
const top = await mkdtemp(join(tmpdir(), 'rollcall-everywhere-'))
after(async () => {
  await installed.remove()
  await rm(top, { recursive: true, force: true })
})

let started: Surroundings | undefined
const surroundings = () => started ?? assert.fail('The peer programs have not been started.')
before(async () => {
  if (skip === false) started = await startSurroundings()
})
after(() => started?.stop())

describe('the packed package', { skip: installed.missing }, () => {
  before(() => writeConsumer(installed))

  describeInFullRun('has types for every module resolution mode', () => {
    for (const resolution of ['node16', 'bundler'] as const) checkTypes(installed, { bin, resolution })
  })

  checkBundles(installed, bin)

  for (const node of nodes) {
    describe(`on Node ${node.version}`, { skip: node.missing || skip }, () => {
      // package.world.test.ts has the library on this Node.js.
      if (node.bin !== bin) checkLibrary(installed, node)
      if (isFull || node.bin === bin) checkWholeCommand(commandOf(installed, node), surroundings)
    })
  }

  describe(`on Node ${oldest.version}`, { skip: oldest.missing || skip }, () => {
    const command = { ...commandOf(installed, oldest), lacksTypeScript: true }
    checkWholeCommand(command, surroundings)

    /** Runs a command that must fail because of this source, and returns its message. */
    async function refusalOf(name: string, source: object): Promise<string> {
      await writeFile(join(top, 'rollcall.yaml'), JSON.stringify({ topologies: { web: { sources: [source] } } }))
      const { code, stderr } = await runCli(name.split(' '), { cwd: top, program: command.program() })
      assert.notEqual(code, 0)
      return stderr
    }

    it('says that the SQLite store and a plugin in TypeScript need a newer Node', async () => {
      await writeFile(join(top, 'plugin.ts'), 'export default { look(): void {} }')
      assert.match(await refusalOf('look', { './plugin.ts': {} }), /TypeScript.*Node\.js 22\.18/)
      assert.match(await refusalOf('serve --port 0', { registry: { store: 'sqlite' } }), /SQLite.*Node\.js 22\.13/i)
    })

    it('logs no Node.js warning when a controller dials many nodes at once', async () => {
      const listed = Array.from({ length: 15 }, (_, index) => `n${index}@127.0.0.1`)
      const distribution = { beam: { mode: 'controller', cookie: 'c', port: await freePort() } }
      const topologies = { web: { sources: [{ static: { nodes: listed } }] } }
      await writeFile(join(top, 'rollcall.yaml'), JSON.stringify({ distribution, topologies }))
      const agent = startCli(['agent'], { cwd: top, program: command.program() })
      await agent.says(/dial_failed/).finally(() => agent.child.kill())
      assert.doesNotMatch((await agent.ended).stderr, /^\(node:/m)
    })

    it('has libraries that change no global, and say that they need a newer Node', async () => {
      const script = `const { createAgent } = await import('rollcall/agent')
        const { startMember } = await import('rollcall/beam')
        const { serve } = await import('rollcall/functions/node')
        for (const start of [createAgent, startMember, serve]) {
          await (async () => start({}))().catch(({ message }) => console.log(message))
        }`
      const printed = await run(['node', '--input-type=module', '-e', script], {
        cwd: installed.directory,
        bin: oldest.bin,
      })
      assert.equal(printed.match(/^.*Node\.js 22\b/gm)?.length, 3, printed)
    })
  })
})

describeInFullRun('the image, with the files that its Dockerfile copies', { skip: installed.missing || skip }, () => {
  let image: Image | undefined
  before(async () => {
    image = await replayDockerfile(top, bin)
  })
  const command = {
    program: () => (image?.entrypoint ?? []) as [string],
    env: () => ({
      ...image?.env,
      PATH: [join(image?.root ?? '', 'usr/local/bin'), bin, process.env['PATH']].join(delimiter),
    }),
  }

  checkWholeCommand(command, surroundings)

  it('starts the agent with the config in its working directory', async (t) => {
    const { workdir, command: args } = image ?? assert.fail()
    await writeFile(join(workdir, 'rollcall.yaml'), JSON.stringify(ALONE))
    const agent = startCli(args, { cwd: workdir, program: command.program(), env: command.env() })
    t.after(() => agent.child.kill())
    assert.equal((await fetch(`${await statusUrl(agent)}/healthz`)).status, 200)
  })
})

describe('the single executable', { skip }, () => {
  const file = join(top, 'rollcall')
  before(() => run(['node', BINARY, file], { cwd: top, bin }))

  const command = { program: () => [file] as const, isAlone: true }
  if (isFull) checkWholeCommand(command, surroundings)
  else checkFirstSteps(command)
})
