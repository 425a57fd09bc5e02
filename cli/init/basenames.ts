// Compares the basename of a source with the node names in the project. A source with a basename that no node has
// lists nodes that do not exist, and one without a basename makes a separate cluster of each basename.
import { matches } from '../../core/common/glob.ts'
import { hasOpenBasename, type Source } from './source-flag.ts'
import type { ReleaseSettings } from './project/release.ts'

const PER_INSTANCE = /POD_NAME|hostname|MACHINE_ID|ALLOC_ID|RANDOM|UUID/i
const RELEASE_NAME = /<%= ?release\.name ?%>|\$\{RELEASE_NAME\}|\$RELEASE_NAME\b/g
const EXPANSION = /\$\((?:[^()]|\([^()]*\))*\)|\$\{[^}]*\}|\$\w+|<%.*?%>|`[^`]*`/g

/** Gives the sources of a controller the basename `*` if each node has its own, so that they form one cluster. */
export function withBasenames(sources: readonly Source[], { nodes }: ReleaseSettings): readonly Source[] {
  if (!nodes.some(({ node }) => PER_INSTANCE.test(node.replace(/@[^@]*$/, '')))) return sources
  return sources.map((each) =>
    hasOpenBasename(each) ? { ...each, options: { ...each.options, basename: '*' } } : each,
  )
}

/**
 * Says what must change if none of the sources' `basenames` can match a node name of the project. Only an `agent` can
 * ask the nodes for their names, so only its sources may have a pattern or no basename.
 */
export function basenameNotes(
  basenames: readonly unknown[],
  release: ReleaseSettings,
  reader: 'agent' | 'function',
): string[] {
  const wanted = basenames.filter((each) => typeof each === 'string')
  const written = release.nodes.map(({ file, node }) => ({ file, pattern: patternOf(node, release.name) }))
  const isDefault = written.length === 0 && release.startedBy === 'mix' && reader === 'agent'
  const names = isDefault && release.name !== undefined ? [{ file: 'mix.exs', pattern: release.name }] : written
  const [name] = names
  const canMatch = wanted.some((each) => names.some(({ pattern }) => overlap(each.replaceAll(EXPANSION, '*'), pattern)))
  if (name === undefined || wanted.length === 0 || canMatch) return []
  const { file, pattern } = name
  const fact = `The source's basename is ${wanted[0]}, but ${file} names the nodes ${pattern}@<host>, so none would be found.`
  if (isDefault) return [`${fact} Unless your deployment sets RELEASE_NODE, remove the basename from the source.`]
  if (reader === 'function' && pattern.includes('*')) {
    return [`${fact} A function needs one fixed basename, so change the name in ${file}, or use the registry.`]
  }
  return [`${fact} Change the source's basename to "${pattern}": the running nodes then keep their names.`]
}

/** The basename in a written node name, with `*` for whatever is computed. */
function patternOf(node: string, release = '*'): string {
  const [basename = ''] = node
    .replaceAll(RELEASE_NAME, () => release)
    .replaceAll(EXPANSION, '*')
    .split('@')
  return basename
}

/** Whether some name matches both patterns. If both have a wildcard, only their beginnings and ends can conflict. */
function overlap(one: string, other: string): boolean {
  if (!one.includes('*')) return matches(other, one)
  if (!other.includes('*')) return matches(one, other)
  const [head = '', otherHead = ''] = [one, other].map((each) => each.slice(0, each.indexOf('*')))
  const [tail = '', otherTail = ''] = [one, other].map((each) => each.slice(each.lastIndexOf('*') + 1))
  const headsAgree = head.startsWith(otherHead) || otherHead.startsWith(head)
  return headsAgree && (tail.endsWith(otherTail) || otherTail.endsWith(tail))
}
