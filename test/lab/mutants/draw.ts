import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describeFault, faultsOf, type GeneratedFault, withFault } from './generate.ts'

/** A generated fault that can be tested. */
export interface Drawn {
  readonly file: string
  readonly faulty: string
  /** One line that shows the place and the change. It names the fault in accepted.ts. */
  readonly wrong: string
  readonly uses: readonly number[]
}

/** Which faults to draw. */
export interface DrawOptions {
  readonly count: number
  /** Another text draws other faults. */
  readonly seed: string
  /** Only functions that have changed since this commit. */
  readonly since?: string | undefined
  /** Only files whose path begins like this. */
  readonly directory?: string
  /** Only faults whose line contains this text. */
  readonly match?: string | undefined
}

const FILES = '{core,cli,agent,clients,sources,functions,beam,runtime}/**/*.ts'

/** Draws faults from the code as it is now. The same code and seed give the same faults. */
export function draw(root: string, { count, seed, since, match = '', directory = '' }: DrawOptions): Drawn[] {
  const changed = since === undefined ? undefined : changedFiles(root, since)
  const found = globSync(FILES, { cwd: root }).flatMap((file) => {
    if (!file.startsWith(directory) || changed?.has(file) === false) return []
    const text = readFileSync(join(root, file), 'utf8')
    const before = since === undefined ? new Set<string>() : functionsIn(file, textAt(root, since, file))
    const faults = faultsOf(file, text).filter(({ around }) => !before.has(around))
    return faults.map((fault) => drawnOf(text, fault))
  })
  const rankOf = (wrong: string) => createHash('sha256').update(`${seed} ${wrong}`).digest('hex')
  const ranked = found
    .filter(({ wrong }) => wrong.includes(match))
    .map((drawn) => ({ drawn, rank: rankOf(drawn.wrong) }))
  ranked.sort((a, b) => (a.rank < b.rank ? -1 : 1))
  return ranked.slice(0, count).map(({ drawn }) => drawn)
}

function drawnOf(text: string, fault: GeneratedFault): Drawn {
  const { file, uses } = fault
  return { file, uses, faulty: withFault(text, fault), wrong: describeFault(text, fault) }
}

function functionsIn(file: string, text: string): Set<string> {
  return new Set(faultsOf(file, text).map(({ around }) => around))
}

function changedFiles(root: string, since: string): Set<string> {
  return new Set(git(root, 'diff', '--name-only', since).split('\n'))
}

/** The file as it was, or an empty text for a new one. */
function textAt(root: string, since: string, file: string): string {
  return git(root, 'ls-tree', since, file) === '' ? '' : git(root, 'show', `${since}:${file}`)
}

function git(root: string, ...args: string[]): string {
  return execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 64 * 1024 * 1024 })
}
