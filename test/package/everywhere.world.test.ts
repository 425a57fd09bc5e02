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
import { promisedNodes, unsupportedNode } from './nodes.ts'
import { startSurroundings, type Surroundings } from './surroundings.ts'
import { checkWholeCommand } from './whole-command.ts'

const BINARY = fileURLToPath(new URL('../../scripts/binary.ts', import.meta.url))

const skip = missingPrograms('erl', 'openssl', 'moto_server', 'postgres')
const nodes = promisedNodes()
const [oldest, { bin }] = nodes
const unsupported = unsupportedNode()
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
      // Most other world tests run the command on this Node.js.
      if (isFull || node.bin !== bin) checkWholeCommand(commandOf(installed, node), surroundings)
    })
  }

  it('logs no Node.js warning when a controller dials many nodes at once', { skip: oldest.missing }, async () => {
    const listed = Array.from({ length: 15 }, (_, index) => `n${index}@127.0.0.1`)
    const distribution = { beam: { mode: 'controller', cookie: 'c', port: await freePort() } }
    const topologies = { web: { sources: [{ static: { nodes: listed } }] } }
    await writeFile(join(top, 'rollcall.yaml'), JSON.stringify({ distribution, topologies }))
    const agent = startCli(['agent'], { cwd: top, program: commandOf(installed, oldest).program() })
    await agent.says(/dial_failed/).finally(() => agent.child.kill())
    assert.doesNotMatch((await agent.ended).stderr, /^\(node:/m)
  })

  it('has a command that names the Node.js that it needs', { skip: unsupported.missing }, async () => {
    const { code, stderr } = await runCli(['agent'], { cwd: top, program: commandOf(installed, unsupported).program() })
    assert.equal(code, 2)
    assert.match(stderr, /^rollcall needs Node\.js 26 or later, but this is v20/)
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
