// The reporter of `npm test`: a progress line, the failures, and why tests were skipped.
// `node --test FILE` lists each test.
import { relative } from 'node:path'
import type { TestEvent } from 'node:test/reporters'
import { inspect } from 'node:util'

// A terminal overwrites the progress line, and a log gets a new one.
const PROGRESS_MS = process.stdout.isTTY ? 200 : 30_000
const CLEAR_LINE = process.stdout.isTTY ? '\r\x1b[K' : ''
// Of a file with a failure.
const MAX_OUTPUT = 4_000

// Each step of a run continues these counts, so the last line has the totals of all.
const counts = { passed: 0, failed: 0, skipped: 0 }

/** The counts of all steps so far. Undefined if no test has run. */
export function totals(): string | undefined {
  const { passed, failed, skipped } = counts
  return passed + failed + skipped > 0 ? `${passed} passed, ${failed} failed, ${skipped} skipped` : undefined
}

export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const failures: string[] = []
  const skipReasons = new Set<string>()
  const outputs = new Map<string, string>()
  const failedFiles = new Set<string>()
  const startedAt = Date.now()
  let shownAt = startedAt

  for await (const { type, data } of events) {
    const file = data !== undefined && 'file' in data ? relative('.', data.file ?? '') : ''
    if (type === 'test:stdout' || type === 'test:stderr') {
      outputs.set(file, `${outputs.get(file) ?? ''}${data.message}`.slice(-MAX_OUTPUT))
    }
    if (type === 'test:pass') {
      if (data.skip) skipReasons.add(typeof data.skip === 'string' ? data.skip : data.name)
      // A skipped suite never reports its tests, so it counts as one.
      if (data.skip) counts.skipped++
      else if (data.details.type !== 'suite') counts.passed++
    }
    // A suite also fails if one of its tests does.
    if (type === 'test:fail' && Reflect.get(data.details.error, 'failureType') !== 'subtestsFailed') {
      const title = `✖ ${data.name} (${file}:${data.line})`
      counts.failed++
      failedFiles.add(file)
      failures.push(`${title}\n${inspect(data.details.error.cause ?? data.details.error)}\n`)
      // A run that is cancelled never prints its summary, so a log gets the cause at once.
      yield `${CLEAR_LINE}${process.stdout.isTTY ? title : failures.at(-1)}\n`
    }
    if (Date.now() - shownAt < PROGRESS_MS) continue
    shownAt = Date.now()
    yield `${CLEAR_LINE}  ${Math.round((shownAt - startedAt) / 1_000)} s: ${totals() ?? 'no result'} so far${CLEAR_LINE ? '' : '\n'}`
  }

  const printed = [...failedFiles].flatMap((file) =>
    outputs.has(file) ? `Output of ${file}:\n${outputs.get(file)}` : [],
  )
  const lines = [
    ...Array.from(skipReasons, (reason) => `Skipped: ${reason}`),
    ...(failures.length > 0 ? ['', 'Failures:', ...failures, ...printed] : []),
  ]
  yield `${CLEAR_LINE}${lines.map((line) => `${line}\n`).join('')}`
}
