// The checks that span the options of a topology. They read a config that need not be valid, so that one run of
// `rollcall config` names their findings beside those of the schema.
import { type Fields, fieldsOf } from '../common/json.ts'
import { knownKeys } from '../schema/errors.ts'
import { type Finding, refusal } from './findings.ts'
import { NODE_SCOPES } from './scopes.ts'

type SourceEntry = readonly [kind: string, options: unknown]

const ONE_GROUP =
  'it has no effect, because the sources list addresses and give all nodes the same basename. ' +
  'Use a source that lists node names, such as registry, or remove this option.'
const NOT_FOR_CONTROLLER = {
  dialsPerRound: 'a controller dials all nodes at once. Remove this option.',
  readiness: 'a controller is not a node, so its readiness has other rules. Remove this option.',
}
const NO_TOKEN = `no token may register with its registry. Give the nodes one from rollcall token --verbs ${NODE_SCOPES}.`
const DEFAULT_HOSTS =
  'without hosts, a registered node is dialled only at a private address or localhost. ' +
  'If yours have host names or public addresses, list them, as in hosts: [10.0.0.0/8, "*.web.internal"].'

/** Checks each topology of a config whose variables are replaced. `schemas` has the options of each kind of source. */
export function* checkTopologies(given: unknown, schemas: Fields): Generator<Finding> {
  const { topologies, auth, distribution } = fieldsOf(given)
  const isController = fieldsOf(fieldsOf(distribution)['beam'])['mode'] === 'controller'
  for (const [name, topology] of Object.entries(fieldsOf(topologies))) {
    const path = ['topologies', name]
    const { hosts, groupBy, policy } = fieldsOf(topology)
    const sources = sourcesOf(topology)
    if (groupBy === 'basename' && hasOneBasename(sources, { schemas, isController })) {
      yield refusal([...path, 'groupBy'], ONE_GROUP)
    }
    for (const [option, sentence] of isController ? Object.entries(NOT_FOR_CONTROLLER) : []) {
      if (fieldsOf(policy)[option] !== undefined) yield refusal([...path, 'policy', option], sentence)
    }
    if (!sources.some(([kind]) => kind === 'registry')) continue
    // This is not an error, because a reload must be able to revoke the last token if it has leaked.
    if (Array.isArray(auth) && !auth.some((entry) => mayRegister(entry, name))) {
      yield { code: 'no_register_scope', path, sentence: NO_TOKEN }
    }
    if (hosts === undefined) yield { code: 'registry_without_hosts', path, sentence: DEFAULT_HOSTS }
  }
}

/** Whether the sources can never list a second group. Only a controller asks the nodes for their names. */
function hasOneBasename(
  sources: readonly SourceEntry[],
  { schemas, isController }: { schemas: Fields; isController: boolean },
): boolean {
  const basenames = new Set<unknown>()
  for (const [kind, options] of sources) {
    const { node, basename = '*' } = fieldsOf(options)
    const listsAddresses = node === undefined && takesBasename(kind, schemas)
    if (!listsAddresses || (isController && String(basename).includes('*'))) return false
    basenames.add(basename)
  }
  return basenames.size === 1
}

function takesBasename(kind: string, schemas: Fields): boolean {
  return Object.hasOwn(schemas, kind) && knownKeys(schemas[kind]).includes('basename')
}

function mayRegister(entry: unknown, topology: string): boolean {
  const { verbs, topologies = '*' } = fieldsOf(entry)
  return [verbs].flat().includes('register') && (topologies === '*' || [topologies].flat().includes(topology))
}

function sourcesOf(topology: unknown): SourceEntry[] {
  const entries = [fieldsOf(topology)['sources']].flat().flatMap((source) => Object.entries(fieldsOf(source)))
  return entries.filter(([kind]) => kind !== 'none')
}
