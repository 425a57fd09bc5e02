import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { oldFindings } from './findings.ts'
import { runTarget } from './run.ts'
import { bytesOf } from './target.ts'
import { targets } from './targets.ts'
import { isFull, itInFullRunOr } from '../../support/suites.ts'

// A fixed seed without findings, so that the test always gives the same result. The nightly run sets a new one.
const SEED = Number(process.env.FUZZ_SEED ?? 20_261_121)

describe('fuzzing', { concurrency: 2 }, () => {
  for (const [name, load] of Object.entries(targets)) {
    test(`${name} keeps its rules with mutations of valid inputs`, async (t) => {
      const { inputs, close } = await load()
      await close?.()
      const report = await runTarget(name, { seed: SEED, inputs: isFull ? inputs : Math.ceil(inputs / 100) })
      if ('error' in report) {
        const input = Buffer.from(report.input).toString('base64')
        assert.fail(`${report.error}\nnode test/lab/fuzz/fuzz.ts ${name} --seed ${SEED} finds it again: ${input}`)
      }
      t.diagnostic(`${report.inputs} inputs in ${report.seconds.toFixed(1)} s, seed ${SEED}`)
    })
  }

  for (const { target, what, input } of oldFindings) {
    itInFullRunOr(!what.startsWith('very many'))(`${target}: ${what}; not any more`, async (t) => {
      const { run, close } = (await targets[target]?.()) ?? assert.fail()
      t.after(() => close?.())
      await run(bytesOf(input))
    })
  }
})
