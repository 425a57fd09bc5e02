import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { raisedBounds } from './bounds.ts'
import { runKiller } from './killers.ts'
import { copyCheckout, ROOT } from './workbench.ts'

// It takes two minutes of CPU time, and a few tests fail only after `HANG_MS`.
test('raising any input limit tenfold makes its test fail', async (t) => {
  const waiting = raisedBounds(ROOT).values()
  const unnoticed: string[] = []

  async function work(): Promise<void> {
    const directory = await copyCheckout(t)
    for (const { file, faulty, wrong, suite } of waiting) {
      const path = join(directory, file)
      const original = await readFile(path, 'utf8')
      await writeFile(path, faulty)
      const outcome = await runKiller(suite, directory, t.signal)
      await writeFile(path, original)
      if (outcome !== 'failed') unnoticed.push(`${wrong}: ${suite} ${outcome}`)
    }
  }

  await Promise.all([work(), work()])
  assert.deepEqual(unnoticed, [])
})
