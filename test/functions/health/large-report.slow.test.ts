import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'

const MODULE = import.meta.resolve('../../../core/health/report.ts')

test('a report that is a string or a list of the largest request size is rejected in a small heap', async () => {
  const program = `
    const { parseReport } = await import(${JSON.stringify(MODULE)})
    console.log(parseReport('x'.repeat(4_000_000)), parseReport(Array(2_000_000).fill(0)))`
  const args = ['--max-old-space-size=64', '--input-type=module', '--eval', program]
  const { stdout } = await promisify(execFile)(process.execPath, args, { env: {} })
  assert.equal(stdout, 'undefined undefined\n')
})
