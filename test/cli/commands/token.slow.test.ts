import assert from 'node:assert/strict'
import { symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { runCli } from '../../support/cli-process.ts'
import { directoryWith } from '../set-up.ts'

const REGISTRY = 'topologies: { web: { sources: [{ registry: {} }] }, jobs: { sources: [none] } }'
const withTokens = (...entries: string[]) => `${REGISTRY}\nauth: [${entries.map((each) => `{ ${each} }`).join()}]`
const FIXED = ['--name readers --verbs read', '--name agents --verbs read,plan,register']

describe('rollcall token never grants register by default, and does not guess who the token is for', () => {
  for (const [situation, config, args, commands, warning = /^(?!.*WARNING)/s] of [
    ['with a registry', REGISTRY, [], FIXED],
    ['without one', 'topologies: { web: { sources: [none] } }', [], FIXED],
    ['also for --json', REGISTRY, ['--json'], FIXED.map((command) => `${command} --json`)],
    ['for scopes that the user chose', REGISTRY, ['--verbs', 'read,plan'], []],
    [
      'with the name of the read-only token',
      withTokens('name: agents', 'name: readers, verbs: [read]'),
      ['--name', 'readers'],
      ['--name readers-2 --verbs read', '--name agents-2 --verbs read,plan,register'],
      /already has a token named readers/,
    ],
    [
      'with names that are taken',
      withTokens('name: agents', 'name: agents-2'),
      ['--verbs', 'read,plan', '--name', 'agents-2'],
      ['--name agents-3 --verbs read,plan'],
      /already has a token named agents-2/,
    ],
    [
      'with the limits of the token that it replaces',
      withTokens('name: agents, topologies: [web], nodes: "shop@*"'),
      [],
      [FIXED[0], '--name agents-2 --verbs read,plan,register'].map((each) => `${each} --topology web --nodes 'shop@*'`),
      /already has/,
    ],
    ['beside a broken config', 'a: "', [], FIXED, /not compared.*line 1/],
  ] as const) {
    it(situation, async (t) => {
      const cwd = await directoryWith(t, { 'rollcall.yaml': config })
      const { code, stdout, stderr } = await runCli(['token', ...args], { cwd })
      assert.equal(code, 0)
      assert.match(stdout, /verbs"?: \[\s+"?read"?,\s+"?plan"?\s+\]/)
      assert.deepEqual(stderr.match(/(?<=^ {2}rollcall token ).*/gm) ?? [], commands)
      assert.match(stderr, warning)
    })
  }

  it('by its path if a project has it, because a plain npx would ask the registry in a fresh clone', async (t) => {
    const cwd = await directoryWith(t, { 'app/rollcall.yaml': REGISTRY, 'node_modules/.bin/other': '' })
    const command = join(cwd, 'node_modules/.bin/rollcall')
    await symlink(join(import.meta.dirname, '../../../cli/main.ts'), command)
    const options = { cwd: join(cwd, 'app'), program: [process.execPath, command], env: { npm_command: 'exec' } }
    assert.match((await runCli(['token'], options)).stderr, /^ {2}\.\.\/node_modules\/\.bin\/rollcall token --name/m)
  })

  it('in the form in which npx runs it', async (t) => {
    const cwd = await directoryWith(t, { 'a b.yaml': REGISTRY })
    const env = { npm_command: 'exec', npm_config_package: '/tmp/rollcall-1.2.3.tgz' }
    const { stderr } = await runCli(['token', '--config', 'a b.yaml'], { cwd, env })
    assert.match(stderr, /^ {2}npx --package \/tmp\/rollcall-1\.2\.3\.tgz rollcall token .* --config 'a b\.yaml'$/m)
  })
})
