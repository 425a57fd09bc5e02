import { writeSync } from 'node:fs'
import { before, beforeEach, type TestContext } from 'node:test'
import fc from 'fast-check'
import '../../support/dead-end.ts'

// The first counterexample is enough to detect the mutant. A smaller one would take hundreds of runs.
fc.configureGlobal({ endOnFailure: true })

// An endless loop blocks the reporter. So killers.ts reads from here which test was running, and at the end the CPU time.
beforeEach((context) => {
  writeSync(3, `${(context as TestContext).fullName}\n`)
})
before(() => {
  process.once('exit', () => writeSync(3, `${process.cpuUsage().user / 1e6}\n`))
})
