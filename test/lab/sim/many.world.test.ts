import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { promisify } from 'node:util'
import { seedOf } from './flags.ts'
import { runSeed } from './seed-run.ts'
import { replayOf, sizeOf } from './size.ts'
import { isFull, itInFullRun } from '../../support/suites.ts'

// A part of `npm run sim:many`, on one core. The seeds are fixed, so that a new finding does not fail the tests of an unrelated change.
// The nightly run sets new seeds.
const SEEDS = isFull ? 40 : 1
const FIRST_SEED = 20_261_217

describe('many seeds', () => {
  for (const isControlled of [false, true]) {
    test(`no violation in ${SEEDS} seeds, of any size, ${isControlled ? 'with controllers' : 'with an agent beside each node'}`, async (t) => {
      const given = process.env.SIM_SEED
      const first = given === undefined ? FIRST_SEED : seedOf('SIM_SEED', given)
      let nodeHours = 0
      t.diagnostic(`seeds from ${first} on (again: SIM_SEED=${first})`)
      for (let seed = first; seed < first + SEEDS; seed++) {
        // A run uses only ticks. Without this turn, nothing else in this process would continue.
        await turn()
        const { size, violations } = await runSeed(seed, { isControlled, explains: false })
        if (violations.length > 0) {
          // Report the seed first: the explanation takes minutes.
          t.diagnostic(`${replayOf(seed, size)}: ${violations.join('; ')}`)
          const { explanations } = await runSeed(seed, { isControlled, explains: true })
          assert.fail(`${replayOf(seed, size)}\n${explanations.join('\n')}`)
        }
        nodeHours += size.nodes * size.hours
      }
      t.diagnostic(`${Math.round(nodeHours)} node-hours`)
    })
  }

  itInFullRun(
    'give the same hash on any number of cores, and each seed gives the same hash when it runs alone',
    async () => {
      const many = (cores: string) => output('many.ts', '--seeds', '4', '--from', '14', '--cores', cores)
      const [one, two] = await Promise.all([many('1'), many('2')])
      const hashes = [one, two].map(({ stdout }) => /^hash ([0-9a-f]{16}) /m.exec(stdout)?.[1])
      assert.ok(hashes[0] !== undefined)
      assert.equal(hashes[1], hashes[0])
      assert.match(one.stdout, /^all of the 4 seeds 14 to 17$/m)
      assert.match(one.stdout, /^violations: 0$/m)
      const { hash } = await runSeed(14, { explains: false })
      const [, flags = ''] = replayOf(14, sizeOf(14)).split(' -- ')
      const alone = await output('sim.ts', ...flags.split(' '))
      assert.match(alone.stdout, new RegExp(`hash ${hash} `))
    },
  )

  for (const [program, flag, value, expected] of [
    ['sim.ts', 'interval', '30x', 'a duration above 0, like 5s or 30000 (ms)'],
    ['sim.ts', 'hours', '0', 'hours above 0, like 24 or 0.5'],
    ['sim.ts', 'nodes', '1', 'a whole number from 2 to 999'],
    ['sim.ts', 'driver', 'none', 'agent or plan'],
    ['many.ts', 'seeds', '1e4', 'a whole number from 1 to 10000000'],
  ] as const) {
    test(`${program} refuses --${flag} ${value} in one sentence`, async () => {
      const { code, stderr } = await output(program, `--${flag}`, value)
      assert.equal(code, 2)
      assert.equal(stderr.split('\n')[0], `expected --${flag} to be ${expected}, got ${value}`)
    })
  }

  test('an interval may be a duration', async () => {
    const size = ['--nodes', '3', '--hours', '0.1', '--interval']
    const [listedMembers, plain] = await Promise.all([
      output('sim.ts', ...size, '30s'),
      output('sim.ts', ...size, '30000'),
    ])
    const summary = ({ stdout }: { stdout: string }) => /^seed 1 .* hash [0-9a-f]{16}/m.exec(stdout)?.[0]
    assert.ok(summary(listedMembers) !== undefined)
    assert.equal(summary(listedMembers), summary(plain))
  })
})

async function output(program: string, ...flags: readonly string[]) {
  const file = `${import.meta.dirname}/${program}`
  try {
    return { code: 0, ...(await promisify(execFile)(process.execPath, [file, ...flags])) }
  } catch (error) {
    return error as { code: number; stdout: string; stderr: string }
  }
}
