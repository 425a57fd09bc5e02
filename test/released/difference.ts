// Releases share most of their `surface/` and `accepted/`, so only the newest is stored whole. Each older one keeps the
// entries that the next release lacks, in the same format, and has no file where that leaves nothing. An entry is a
// line, a node name, a registration, or one value of one option.
//
// Invariant: every entry of a release is in its own directory or in a later one. released.test.ts checks each entry
// of each directory on its own, so it never needs to rebuild a release.
import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Accepted } from './accepted/probe.ts'

const VALUES = 'accepted/values.json'

/** The lines of a file, without comments. A missing file has none. */
export function linesOf(file: string): string[] {
  if (!existsSync(file)) return []
  return readFileSync(file, 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'))
}

/** The accepted values that a release's directory holds. */
export function valuesOf(directory: string): Accepted {
  const file = join(directory, VALUES)
  if (!existsSync(file)) return { names: [], registrations: [], options: [] }
  return JSON.parse(readFileSync(file, 'utf8')) as Accepted
}

/** Removes the entries from a release's directory that the directory `next` has too. */
export function keepDifference(directory: string, next: string): void {
  for (const file of globSync('{surface,accepted}/*.txt', { cwd: directory })) {
    const path = join(directory, file)
    const lines = without(linesOf(path), linesOf(join(next, file)))
    if (lines.length === 0) rmSync(path)
    else writeFileSync(path, `${lines.join('\n')}\n`)
  }

  const values = withoutValues(valuesOf(directory), valuesOf(next))
  const isEmpty = Object.values(values).every((entries) => entries.length === 0)
  if (isEmpty) rmSync(join(directory, VALUES), { force: true })
  else writeFileSync(join(directory, VALUES), `${JSON.stringify(values)}\n`)
}

/** Puts the options that have the same values into one group, and drops those that have none. */
export function groupOptions(
  paths: readonly string[],
  isVariable: boolean,
  valuesAt: (path: string) => unknown[],
): Accepted['options'] {
  const groups = Map.groupBy(paths, (path) => JSON.stringify(valuesAt(path)))
  groups.delete('[]')
  return [...groups].map(([values, paths]) => ({ paths, values: JSON.parse(values) as unknown[], isVariable }))
}

function withoutValues(own: Accepted, next: Accepted): Accepted {
  const options = [false, true].flatMap((isVariable) => {
    const ownValues = valuesByPath(own, isVariable)
    const nextValues = valuesByPath(next, isVariable)
    return groupOptions([...ownValues.keys()], isVariable, (path) => without(ownValues.get(path), nextValues.get(path)))
  })
  return {
    names: without(own.names, next.names),
    registrations: without(own.registrations, next.registrations),
    options,
  }
}

function valuesByPath({ options }: Accepted, isVariable: boolean): Map<string, readonly unknown[]> {
  const groups = options.filter((group) => group.isVariable === isVariable)
  return new Map(groups.flatMap(({ paths, values }) => paths.map((path) => [path, values])))
}

function without<Entry>(entries: readonly Entry[] = [], others: readonly Entry[] = []): Entry[] {
  const known = new Set(others.map((entry) => JSON.stringify(entry)))
  return entries.filter((entry) => !known.has(JSON.stringify(entry)))
}
