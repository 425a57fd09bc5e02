import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const RUN = fileURLToPath(new URL('run.ts', import.meta.url))

// It takes two minutes of CPU time, and a few tests fail only after `HANG_MS`. On a failure, the error lists the limits that no test noticed.
test('raising any input limit tenfold makes its test fail', async () => {
  // With this variable, the tests would report to the runner of this test.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  await promisify(execFile)(process.execPath, [RUN, 'bounds'], { env })
})
