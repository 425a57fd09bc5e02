import { cp, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Killer, type Outcome, runKiller } from './killers.ts'

/** The root of the checkout. */
export const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

const LEFT_OUT = new Set(['node_modules', '.git', 'dist'])

/** A file with a fault in it, and the tests that may find it. */
export interface Task {
  readonly file: string
  /** The whole text of the file, with the fault. */
  readonly faulty: string
  readonly killers: readonly Killer[]
}

/** The first test that did not pass, or none. */
export type Verdict = Exclude<Outcome, { kind: 'passed' }> | { readonly kind: 'survived' }

/** How the tests ended for one task. */
export interface Result<T extends Task> {
  readonly task: T
  readonly outcome: Verdict
  readonly seconds: number
}

/** Calls `use` with a copy of the checkout, so that edits in the checkout change nothing, and removes the copy. */
export async function withCopy<T>(use: (directory: string) => Promise<T>): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-mutants-'))
  try {
    await cp(ROOT, directory, { recursive: true, filter: (source) => !LEFT_OUT.has(basename(source)) })
    for (const name of ['node_modules', 'test/node_modules']) await symlink(join(ROOT, name), join(directory, name))
    return await use(directory)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

/** Tests one fault after the other, `jobs` at once, each job in a copy of its own. Begins none after `until`, a time of `performance.now()`. */
export async function judgeAll<T extends Task>(
  tasks: readonly T[],
  options: { jobs: number; signal: AbortSignal; until: number; onResult: (result: Result<T>) => void },
): Promise<Result<T>[]> {
  const { jobs, signal, until, onResult } = options
  const waiting = [...tasks]
  const results: Result<T>[] = []
  // A test that found a fault in a file is the first to look for the next one there.
  const finds = new Map<string, number>()
  async function outcomeOf({ file, killers }: T, directory: string): Promise<Verdict> {
    const findsOf = (killer: Killer) => finds.get(`${file} ${killer.file}`) ?? 0
    for (const killer of killers.toSorted((a, b) => findsOf(b) - findsOf(a))) {
      const outcome = await runKiller(killer, { directory, signal })
      if (outcome.kind === 'passed') continue
      finds.set(`${file} ${killer.file}`, findsOf(killer) + 1)
      return outcome
    }
    return { kind: 'survived' }
  }
  async function work(directory: string): Promise<void> {
    for (let task = waiting.shift(); task !== undefined && performance.now() < until; task = waiting.shift()) {
      const path = join(directory, task.file)
      const sound = await readFile(path, 'utf8')
      const begun = performance.now()
      await writeFile(path, task.faulty)
      const outcome = await outcomeOf(task, directory)
      await writeFile(path, sound)
      const result = { task, outcome, seconds: (performance.now() - begun) / 1_000 }
      results.push(result)
      onResult(result)
    }
  }
  await Promise.all(Array.from({ length: Math.min(jobs, tasks.length) }, () => withCopy(work)))
  return results
}
