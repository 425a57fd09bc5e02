import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runCli } from '../../support/cli-process.ts'
import { directoryWith } from '../set-up.ts'

const REGISTRY = 'topologies: { web: { sources: [{ registry: {} }] }, jobs: { sources: [none] } }'
const AGENT = 'topologies: { web: { sources: [{ function: { url: "${UNSET}", register: true } }] } }'
const withTokens = (...entries: string[]) => `${REGISTRY}\nauth: [${entries.map((each) => `{ ${each} }`).join()}]`

describe('rollcall token never grants register by default, and prints the command that the config needs', () => {
  for (const [situation, config, args, expected] of [
    [
      'with a registry',
      REGISTRY,
      [],
      /^\nWARNING: .*register.*\n.*\n {2}rollcall token --name agents --verbs read,plan,register\n$/,
    ],
    ['also for --json', REGISTRY, ['--json'], /--verbs read,plan,register --json\n$/],
    ['in a topology without one', REGISTRY, ['--topology', 'jobs'], /^$/],
    ['with an agent that registers', AGENT, [], /--verbs read,plan,register\n$/],
    ['for scopes that the user chose', REGISTRY, ['--verbs', 'read,plan'], /^$/],
    [
      'with names that are taken',
      withTokens('name: agents', 'name: agents-2'),
      ['--verbs', 'read,plan', '--name', 'agents-2'],
      /already has a token named agents-2.*\n.*\n {2}rollcall token --name agents-3 --verbs read,plan\n$/,
    ],
    [
      'with the limits of the token that it replaces',
      withTokens('name: agents, topologies: [web], nodes: "shop@*"'),
      [],
      / --name agents-2 --verbs read,plan,register --topology web --nodes 'shop@\*'\n$/,
    ],
    ['beside a broken config', 'a: "', [], /not compared.*line 1/],
  ] as const) {
    it(situation, async (t) => {
      const cwd = await directoryWith(t, { 'rollcall.yaml': config })
      const { code, stdout, stderr } = await runCli(['token', ...args], { cwd })
      assert.equal(code, 0)
      assert.match(stdout, /verbs"?: \[\s+"?read"?,\s+"?plan"?\s+\]/)
      assert.match(stderr, expected)
    })
  }

  it('in the form in which npx runs it', async (t) => {
    const cwd = await directoryWith(t, { 'a b.yaml': REGISTRY })
    const env = { npm_command: 'exec', npm_config_package: '/tmp/rollcall-1.2.3.tgz' }
    const { stderr } = await runCli(['token', '--config', 'a b.yaml'], { cwd, env })
    assert.match(stderr, /^ {2}npx --package \/tmp\/rollcall-1\.2\.3\.tgz rollcall token .* --config 'a b\.yaml'$/m)
  })
})
