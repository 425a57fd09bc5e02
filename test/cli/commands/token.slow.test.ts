import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runCli } from '../../support/cli-process.ts'
import { directoryWith } from '../set-up.ts'

const REGISTRY = 'topologies: { web: { sources: [{ registry: {} }] }, jobs: { sources: [none] } }'
const AGENT = 'topologies: { web: { sources: [{ function: { url: "${UNSET}", register: true } }] } }'

describe('rollcall token keeps its default scopes, and names those that a node needs', () => {
  for (const [situation, config, args, expected] of [
    ['with a registry', REGISTRY, [], /lacks register\.\n.*--verbs read,plan,register/],
    ['in a topology without one', REGISTRY, ['--topology', 'jobs'], /scopes read, plan\. This token has them/],
    ['with an agent that registers', AGENT, [], /lacks register/],
    ['beside a broken config', 'a: "', [], /not compared.*line 1.*\n.*with a registry also register/],
  ] as const) {
    it(situation, async (t) => {
      const cwd = await directoryWith(t, { 'rollcall.yaml': config })
      const { code, stdout } = await runCli(['token', ...args], { cwd })
      assert.equal(code, 0)
      assert.match(stdout, /verbs: \[ read, plan \]/)
      assert.match(stdout, expected)
    })
  }
})
