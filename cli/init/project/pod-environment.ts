// Reads the variables of a pod's containers, also those that come from the project's ConfigMaps and Secrets.
import { type Fields, fieldsOf } from '../../../core/common/json.ts'
import { type Claim, disagreementNotes } from './disagreement.ts'
import type { ProjectFile } from './project-files.ts'
import { containerSettings } from './settings.ts'
import { at, listAt, stringsOf, type YamlDocument } from './yaml.ts'

/** What the containers of a pod are started with. */
export interface PodEnvironment {
  /** The names of all variables. */
  readonly names: readonly string[]
  /** The variables whose values are known, and the commands. */
  readonly settings: ProjectFile
  /** The Secret that RELEASE_COOKIE comes from, if it does. */
  readonly secret: { readonly name: unknown; readonly key: unknown } | undefined
  /** Where further variables come from, which `init` could not read: `ConfigMap shop-env`. */
  readonly unread: readonly string[]
  /** A warning for each variable of the distribution that differs between the definitions of its ConfigMap. */
  readonly disagreements: readonly string[]
}

/** A key of a ConfigMap or Secret: its value in each file that defines the object. */
type Entry = readonly Claim[]

/** The entries of each ConfigMap and Secret, by its kind and name: `ConfigMap shop-env`. */
type VariableSources = ReadonlyMap<string, ReadonlyMap<string, Entry>>

const DISTRIBUTION_VARIABLE = /^(RELEASE_(NODE|DISTRIBUTION|VM_ARGS)|ERL_\w+|ELIXIR_ERL_OPTIONS)$/

/** Finds the ConfigMaps and Secrets among the documents, also those that kustomize generates from literals. */
export function variableSourcesIn(documents: readonly YamlDocument[]): VariableSources {
  // A templated name could stand for any object.
  const definitions = documents.flatMap(definitionsIn).filter(({ title }) => !title.includes('$'))
  const byTitle = Map.groupBy(definitions, ({ title }) => title)
  return new Map(Array.from(byTitle, ([title, all]) => [title, entriesOf(all)]))
}

interface Definition {
  readonly file: string
  readonly title: string
  readonly data: Fields
}

function definitionsIn({ file, content }: YamlDocument): Definition[] {
  const generated = listAt(content, 'configMapGenerator')
    .filter(({ envs, behavior }) => envs === undefined && behavior === undefined)
    .map(({ name, literals }): Definition => {
      const pairs = stringsOf(literals).map((each) => each.split(/=([^]*)/, 2))
      return { file, title: `ConfigMap ${String(name)}`, data: Object.fromEntries(pairs) }
    })
  const title = `${String(at(content, 'kind'))} ${String(at(content, 'metadata', 'name'))}`
  const data = { ...fieldsOf(at(content, 'data')), ...fieldsOf(at(content, 'stringData')) }
  return [...generated, { file, title, data }]
}

function entriesOf(definitions: readonly Definition[]): Map<string, Entry> {
  const claims = definitions.flatMap(({ file, data }) =>
    Object.entries(data).map(([key, value]) => ({ key, file, value: typeof value === 'string' ? value : undefined })),
  )
  return Map.groupBy(claims, ({ key }) => key)
}

/** Reads `envFrom`, `env`, `command` and `args`. It takes no value from a Secret. */
export function readEnvironment(file: string, containers: readonly Fields[], sources: VariableSources): PodEnvironment {
  const variables = new Map<string, string | undefined>()
  const origins = new Map<string, Entry>()
  const unread: string[] = []
  let secret: PodEnvironment['secret']

  for (const { configMapRef, secretRef, prefix = '' } of containers.flatMap((each) => listAt(each, 'envFrom'))) {
    const name = String(at(configMapRef ?? secretRef, 'name'))
    const title = `${configMapRef === undefined ? 'Secret' : 'ConfigMap'} ${name}`
    const entries = sources.get(title)
    if (entries === undefined) unread.push(title.replace(/ .*\$.*/, ' with a templated name'))
    for (const [key, entry] of entries ?? []) {
      const variable = String(prefix) + key
      variables.set(variable, configMapRef === undefined ? undefined : entry.at(-1)?.value)
      origins.set(variable, configMapRef === undefined ? [] : entry)
      if (configMapRef === undefined && variable === 'RELEASE_COOKIE') secret = { name, key }
    }
  }
  for (const { name, value, valueFrom } of containers.flatMap((each) => listAt(each, 'env'))) {
    const { configMapKeyRef: inMap, secretKeyRef: inSecret } = fieldsOf(valueFrom)
    // Whatever the variable is called, later readers then see that it is the pod's address.
    const address = at(valueFrom, 'fieldRef', 'fieldPath') === 'status.podIP' ? '$(POD_IP)' : undefined
    const entry = sources.get(`ConfigMap ${String(at(inMap, 'name'))}`)?.get(String(at(inMap, 'key'))) ?? []
    const known = value ?? address ?? entry.at(-1)?.value
    origins.set(String(name), entry)
    variables.set(String(name), typeof known === 'string' ? known : undefined)
    if (name === 'RELEASE_COOKIE' && inSecret !== undefined) {
      secret = { name: at(inSecret, 'name'), key: at(inSecret, 'key') }
    }
    if (known === undefined && DISTRIBUTION_VARIABLE.test(String(name))) unread.push(`the source of ${String(name)}`)
  }
  const commands = containers.map(({ command, args }) => [command, args].flatMap(stringsOf).join(' '))
  const settings = containerSettings(file, Object.fromEntries(variables), commands)
  const disagreements = [...origins]
    .filter(([name]) => DISTRIBUTION_VARIABLE.test(name) || name === 'RELEASE_COOKIE')
    .flatMap(([name, entry]) => disagreementNotes(`value of ${name}`, entry))
  return { names: [...variables.keys()], settings, secret, unread, disagreements }
}
