// Finds the project's Kubernetes workloads, and reads the labels, namespace and cookie secret that the controller's manifests need.
import { type Fields, fieldsOf } from '../../../core/common/json.ts'
import type { Application } from './application.ts'
import type { Claim } from './disagreement.ts'
import { createKustomizer, isKustomization, type Kustomized } from './kustomize.ts'
import { readEach, isGenerated, type ProjectFiles } from './project-files.ts'
import { type PodEnvironment, readEnvironment, variableSourcesIn } from './pod-environment.ts'
import { at, listAt, templatedDocumentsIn, type YamlDocument } from './yaml.ts'

/** What a manifest says about the pods of a workload. A value is undefined where the manifest has a template or a variable. */
export interface Workload {
  readonly file: string
  readonly name: string | undefined
  /** `Deployment shop` */
  readonly title: string
  /** Whether it has the variables of a release, or the name of the project. */
  readonly isRelease: boolean
  /** Its namespaces in the overlays of kustomize. Empty if nothing sets one. */
  readonly namespaces: readonly Claim[]
  /** The labels of its pods, as a selector: `app=web`. */
  readonly selector: string | undefined
  readonly environment: PodEnvironment
  readonly hasHostNetwork: boolean
  /** The secret that RELEASE_COOKIE comes from, if it does. */
  readonly secret: { readonly name: string | undefined; readonly key: string | undefined } | undefined
  /** Whether kustomize can change the name of that secret. */
  readonly isRenamed: boolean
  /** Whether kustomize adds a prefix or suffix to its own name. */
  readonly hasAffix: boolean
}

// Manifests are rarely deeper, and a project can have many other files.
const SEARCH = { depth: 3, skip: ['node_modules', 'deps', '_build', 'vendor', 'rollcall'] }
const JSON_SEARCH = { ...SEARCH, skip: [...SEARCH.skip, 'priv', 'assets', 'test'], ignoresLarge: true }
const HIDDEN_DIRECTORIES = ['.k8s/', '.kubernetes/', '.helm/', '.deploy/']
const KIND = /\bkind["']?[ \t]*:/
const RELEVANT = /\b(containers|Deployment|StatefulSet|DaemonSet|ConfigMap|Secret)\b/
// These kinds always have a selector. Without one, a document is a patch of kustomize.
const NEEDS_SELECTOR = new Set<unknown>(['Deployment', 'StatefulSet', 'DaemonSet', 'ReplicaSet'])
/** The variables that show a container to be a release. RELEASE_NAME and SECRET_KEY_BASE are missing on purpose: Helm charts and Rails use them too. */
export const RELEASE_VARIABLE =
  /^(RELEASE_(NODE|COOKIE|DISTRIBUTION)|PHX_(SERVER|HOST)|DNS_CLUSTER_QUERY|ERL_[AZ]?FLAGS|ELIXIR_ERL_OPTIONS|RELX_\w+)$/
// What Kubernetes allows in names and labels. No template or variable fits.
const LITERAL = /^[A-Za-z\d]([\w./-]*[A-Za-z\d])?$/

/** Finds the objects that run pods, whatever their kind, also in lists, JSON files and Helm templates. */
export async function findWorkloads(files: ProjectFiles, app: Application): Promise<Workload[]> {
  const found = ['', ...HIDDEN_DIRECTORIES].flatMap((directory) => [
    ...files.find(directory, /\.ya?ml$/, SEARCH),
    ...files.find(directory, /\.json$/, JSON_SEARCH),
  ])
  const manifests = found
    .filter(({ file }) => !isGenerated(file))
    .filter(({ file, text }) => isKustomization(file) || (KIND.test(text) && RELEVANT.test(text)))
  const documents = await readEach(files, manifests, (each) => templatedDocumentsIn(each, files).flatMap(itemsOf))
  const kustomized = createKustomizer(documents.filter(({ file }) => isKustomization(file)))
  const sources = variableSourcesIn(documents)
  const templated = new Set(manifests.filter(({ text }) => hasTemplatedLabels(text)).map(({ file }) => file))
  return documents.flatMap((document) => {
    const { file, content } = document
    const pod = at(content, 'kind') === 'Pod' ? content : at(content, 'spec', 'template')
    const containers = listAt(pod, 'spec', 'containers')
    const needsSelector = NEEDS_SELECTOR.has(at(content, 'kind'))
    // In a chart, the containers can come from a template.
    if (containers.length === 0 && !needsSelector) return []
    const environment = readEnvironment(file, containers, sources)
    const workload = workloadIn(document, { pod, environment, overlays: kustomized(file), app })
    if (needsSelector && at(content, 'spec', 'selector') === undefined) {
      if (workload.isRelease && containers.length > 0) {
        files.skip(file, 'it is a patch, or a Kubernetes workload that gets its selector from kustomize')
      }
      return []
    }
    return templated.has(file) ? { ...workload, selector: undefined } : workload
  })
}

/** Whether an image has the name of the app, whatever its registry and tag. */
export function isImageOf(image: unknown, app: Application): boolean {
  return typeof image === 'string' && isNameOf(image.replace(/^.*\//, '').replace(/[:@].*/, ''), app)
}

function itemsOf({ file, content }: YamlDocument): YamlDocument[] {
  const items = Array.isArray(content) ? content : at(content, 'items')
  return Array.isArray(items) ? items.map((item) => ({ file, content: item })) : [{ file, content }]
}

/** A template on a line of its own can add labels to the literal ones. */
function hasTemplatedLabels(text: string): boolean {
  return text.split('template:').some((part) => {
    const start = part.indexOf('matchLabels:')
    return start >= 0 && /^[ \t]*\{\{/m.test(part.slice(start))
  })
}

function workloadIn(
  { file, content }: YamlDocument,
  found: { pod: unknown; environment: PodEnvironment; overlays: Kustomized; app: Application },
): Workload {
  const { pod, environment, overlays, app } = found
  const kind = String(at(content, 'kind'))
  const name = literal(at(content, 'metadata', 'name'))
  const isNamedAlike =
    isNameOf(name, app) || listAt(pod, 'spec', 'containers').some(({ image }) => isImageOf(image, app))
  const namespaces = overlays.namespaces.map(
    (namespace) => namespace ?? { file, value: at(content, 'metadata', 'namespace') },
  )
  const { secret } = environment
  return {
    file,
    name,
    title: name === undefined ? kind : `${kind} ${name}`,
    // A Job runs a task of the release, such as a migration.
    isRelease: kind !== 'Job' && (isNamedAlike || environment.names.some((each) => RELEASE_VARIABLE.test(each))),
    namespaces: namespaces.every(({ value }) => value === undefined)
      ? []
      : namespaces.map((each) => ({ ...each, value: literal(each.value) })),
    selector: selectorOf(fieldsOf(at(content, 'spec', 'selector') ?? at(pod, 'metadata', 'labels'))),
    environment,
    hasHostNetwork: at(pod, 'spec', 'hostNetwork') === 'true',
    secret: secret && { name: literal(secret.name), key: literal(secret.key) },
    isRenamed: overlays.renames,
    hasAffix: overlays.hasAffix,
  }
}

/** Older kinds have the labels directly in their selector. */
function selectorOf({ matchExpressions, matchLabels, ...direct }: Fields): string | undefined {
  const labels = Object.entries(fieldsOf(matchLabels ?? direct))
  const isLiteral = labels.length > 0 && labels.flat().every((each) => literal(each) !== undefined)
  return isLiteral && matchExpressions === undefined ? labels.map((label) => label.join('=')).join() : undefined
}

function isNameOf(name: string | undefined, app: Application): boolean {
  return name !== undefined && [app.name, app.release].includes(name.replaceAll('-', '_'))
}

function literal(value: unknown): string | undefined {
  return typeof value === 'string' && LITERAL.test(value) ? value : undefined
}
