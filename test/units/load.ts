// Most unit test files take less time than starting a process, so they share the processes of this directory.
// Each process loads and optimizes the code anew, so there are only two groups, of similar duration.
import { globSync } from 'node:fs'
import { join, sep } from 'node:path'
import { after, before, describe } from 'node:test'
import { UNIT_TESTS } from '../support/suites.ts'
import { recordTime, startTiming } from '../support/times.ts'

type Group = 'agent-side' | 'function-side'

/** Registers each unit test file of a group as a suite of this process. */
export function loadUnitTests(group: Group): void {
  const files = globSync(UNIT_TESTS, { cwd: join(import.meta.dirname, '../..') })
  for (const file of files.toSorted()) {
    if (groupOf(file) === group) describe(file, () => load(file))
  }
}

async function load(file: string): Promise<void> {
  let timeOfFile
  before(() => void (timeOfFile = startTiming(file)))
  await import(`../../${file}`)
  after(() => recordTime(timeOfFile()))
}

function groupOf(file: string): Group {
  const [, directory] = file.split(sep)
  return ['core', 'agent', 'cli'].includes(directory) ? 'agent-side' : 'function-side'
}
