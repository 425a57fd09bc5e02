// Reads the variables of a pod's containers, also those that come from the project's ConfigMaps and Secrets.
import { type Fields, fieldsOf } from '../../../core/sources/kubernetes.ts'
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
}

/** The entries of each ConfigMap and Secret, by its kind and name: `ConfigMap shop-env`. */
type VariableSources = ReadonlyMap<string, Fields>

const DISTRIBUTION_VARIABLE = /^(RELEASE_(NODE|DISTRIBUTION|VM_ARGS)|ERL_\w+|ELIXIR_ERL_OPTIONS)$/

/** Finds the ConfigMaps and Secrets among the documents, also those that kustomize generates from literals. */
export function variableSourcesIn(documents: readonly YamlDocument[]): VariableSources {
  const entries = documents.flatMap(({ content }): [string, Fields][] => {
    const generated = listAt(content, 'configMapGenerator')
      .filter(({ envs, behavior }) => envs === undefined && behavior === undefined)
      .map(({ name, literals }): [string, Fields] => {
        const pairs = stringsOf(literals).map((each) => each.split(/=([^]*)/, 2))
        return [`ConfigMap ${String(name)}`, Object.fromEntries(pairs)]
      })
    const data = { ...fieldsOf(at(content, 'data')), ...fieldsOf(at(content, 'stringData')) }
    return [...generated, [`${String(at(content, 'kind'))} ${String(at(content, 'metadata', 'name'))}`, data]]
  })
  // A templated name could stand for any object.
  return new Map(entries.filter(([title]) => !title.includes('$')))
}

/** Reads `envFrom`, `env`, `command` and `args`. It takes no value from a Secret. */
export function readEnvironment(file: string, containers: readonly Fields[], sources: VariableSources): PodEnvironment {
  const variables = new Map<string, string | undefined>()
  const unread: string[] = []
  let secret: PodEnvironment['secret']

  for (const { configMapRef, secretRef, prefix = '' } of containers.flatMap((each) => listAt(each, 'envFrom'))) {
    const name = String(at(configMapRef ?? secretRef, 'name'))
    const title = `${configMapRef === undefined ? 'Secret' : 'ConfigMap'} ${name}`
    const entries = sources.get(title)
    if (entries === undefined) unread.push(title.replace(/ .*\$.*/, ' with a templated name'))
    for (const [key, value] of Object.entries(entries ?? {})) {
      const variable = String(prefix) + key
      variables.set(variable, configMapRef === undefined ? undefined : String(value))
      if (configMapRef === undefined && variable === 'RELEASE_COOKIE') secret = { name, key }
    }
  }
  for (const { name, value, valueFrom } of containers.flatMap((each) => listAt(each, 'env'))) {
    const { configMapKeyRef: inMap, secretKeyRef: inSecret } = fieldsOf(valueFrom)
    // Whatever the variable is called, later readers then see that it is the pod's address.
    const address = at(valueFrom, 'fieldRef', 'fieldPath') === 'status.podIP' ? '$(POD_IP)' : undefined
    const known = value ?? address ?? sources.get(`ConfigMap ${String(at(inMap, 'name'))}`)?.[String(at(inMap, 'key'))]
    variables.set(String(name), typeof known === 'string' ? known : undefined)
    if (name === 'RELEASE_COOKIE' && inSecret !== undefined) {
      secret = { name: at(inSecret, 'name'), key: at(inSecret, 'key') }
    }
    if (known === undefined && DISTRIBUTION_VARIABLE.test(String(name))) unread.push(`the source of ${String(name)}`)
  }
  const commands = containers.map(({ command, args }) => [command, args].flatMap(stringsOf).join(' '))
  const settings = containerSettings(file, Object.fromEntries(variables), commands)
  return { names: [...variables.keys()], settings, secret, unread }
}
