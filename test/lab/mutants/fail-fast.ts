import { writeSync } from 'node:fs'
import { beforeEach } from 'node:test'
import * as fc from 'fast-check'
import '../../support/dead-end.ts'

// The first counterexample is enough to detect the mutant. A smaller one would take hundreds of runs.
fc.configureGlobal({ endOnFailure: true })

// Tells killers.ts that the file is making progress.
beforeEach(() => {
  writeSync(3, '.')
})
