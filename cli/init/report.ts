// The notes that `rollcall init` prints: which clustering setups it found, which one it used, and what is left to fill in.
import { isPlaceholder } from '../../core/config/text/placeholders.ts'
import { type Clustering, describeClustering } from './project/clustering.ts'
import type { ProjectFiles } from './project/project-files.ts'
import { type ClusteringRank, isForProduction, rankOf } from './strategies/choose.ts'
import type { FoundSource } from './strategies/translate.ts'

const REMARKS: Readonly<Record<ClusteringRank, string>> = {
  translatable: '',
  unknown: ': init has no translation for it',
  unconfigured: ': init found no config for it that it can read',
  local: ': only for nodes on one machine',
  development: ': only for development or tests',
  off: ': it lists no nodes',
}

/** Lines under a heading. Nothing if there are none. */
export function section(heading: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [heading, ...lines.map((line) => `  ${line}`)]
}

/** Lists every clustering setup, and marks the one that the config was translated from. */
export function clusteringNotes(all: readonly Clustering[], used: Clustering | undefined): string[] {
  const lines = all.map(
    (each) => `${each === used ? 'used:    ' : 'not used:'} ${describeClustering(each)}${REMARKS[rankOf(each)]}`,
  )
  const production = all.filter(isForProduction)
  return [
    ...section('Clustering in this project:', lines),
    ...(production.some((each) => each !== used)
      ? [
          'init cannot tell what production uses. If the config misses nodes, add or change a source: docs/guides/migrating.md.',
        ]
      : []),
    ...(production.some(({ library, strategy = library }) => /postgres/i.test(strategy))
      ? [
          'Nodes that announce themselves through PostgreSQL stop doing so when you remove the old library.',
          'Then either run a sidecar for each node, which announces it (the postgres source), or run a controller with a source that lists addresses, such as dns, kubernetes or ec2.',
        ]
      : []),
  ]
}

/** Lists the files that were not read, each with the reason. */
export function skippedNotes({ skipped }: ProjectFiles): string[] {
  const lines = [...skipped].map(([file, reason]) => `${file}: ${reason}`)
  return section('Skipped:', lines)
}

/** Lists the placeholders among a source's options and further values. */
export function placeholderNotes({ options }: FoundSource, more: Readonly<Record<string, unknown>> = {}): string[] {
  const open = Object.entries({ ...options, ...more }).filter(([, value]) => [value].flat().some(isPlaceholder))
  return section(
    'Fill in these placeholders. rollcall does not start until you do:',
    open.map(([name, value]) => `${name}: ${String(value)}`),
  )
}

/** Lists the variables that stand for secrets. Each line names one, and where its value is. */
export function secretNotes(lines: readonly string[]): string[] {
  return section('Secrets are not copied. Set these variables to their values:', lines)
}
