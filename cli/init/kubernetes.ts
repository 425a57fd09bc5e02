// `rollcall init kubernetes`: the manifests of infra/kubernetes/controller, filled in from the project's own manifests and libcluster config.
import { isNode, parseDocument } from 'yaml'
import { isPlaceholder, placeholder } from '../../core/config/text/placeholders.ts'
import { basenameNotes, requiredBasename, patternNotes, cookieNotes } from './node-notes.ts'
import { bootNotes, CONTROLLER_VARIABLE } from './boot-notes.ts'
import { placeholderNotes, section } from './report.ts'
import { rankOf } from './strategies/choose.ts'
import { type FoundSource, translate, withoutVariables } from './strategies/translate.ts'
import type { Clustering } from './project/clustering.ts'
import { type ReleaseSettings, readRelease } from './project/release.ts'
import { isOwnAddress } from './project/setting-values.ts'
import { disagreementNotes, NAME_MODE } from './project/disagreement.ts'
import type { Workload } from './project/workload.ts'
import { toFlowYaml } from './config-text.ts'
import { dnsLabel, type ExistingName, findExistingName, isCustomName, nameDeployment } from './deployment-name.ts'
import { type ControllerContext, dockerfileFor, type ProjectInitOutput, DIRECTORY, withArchive } from './output.ts'
import { MANIFESTS } from './manifests.ts'

const REPOSITORY = 'registry.example.com/rollcall'
// Without it, Docker on a Mac builds an arm64 image, which most clusters cannot run.
const PLATFORM = 'linux/amd64'
// Wherever the manifests name an object or a label. The container keeps its name.
const OBJECT_NAME =
  /(?<=\b(?:name|app|serviceName|serviceAccountName): |\}\.)rollcall(?="?$)(?!\n +image:)|\brollcall(?=-\d\.)|(?<=-\d\.)rollcall\b/gm
const CONTAINER = ['spec', 'template', 'spec', 'containers', 0]
const SECRET = ['spec', 'template', 'spec', 'volumes', 0, 'secret']
const LABEL = /(?:^|, ?)([\w./-]+)=([\w.-]+)/g
const NAME_ADVICE = "Give each node a long name with its pod's address: docs/guides/kubernetes.md#with-controllers."

/** Whether libcluster finds the nodes in Kubernetes. */
export function usesKubernetes(clustering: Clustering): boolean {
  return rankOf(clustering) === 'translatable' && (clustering.strategy ?? '').startsWith('Cluster.Strategy.Kubernetes')
}

/**
 * Generates the manifests, with as much of the project's labels, names and cookie secret as could be read.
 */
export function kubernetesFiles(
  workloads: readonly Workload[],
  { files: projectFiles, project, flag, archive }: ControllerContext,
): ProjectInitOutput {
  const { clusterings } = project
  const releases = workloads.map(({ environment }) =>
    readRelease(projectFiles, project, { settings: [environment.settings] }),
  )
  const [release = readRelease(projectFiles, project), ...otherReleases] = releases
  const all = [release, ...otherReleases]
  const existing = findExistingName(projectFiles, 'kubernetes') ?? nameInBootFlags(release)
  const app = project.name ?? workloads.find((each) => each.name !== undefined)?.name
  const { name, notes: nameNotes } = nameDeployment({ flag, existing, app })
  const manifests = manifestsNamed(name)
  // What the app's own objects are probably called, if it has no manifest.
  const guess = name === 'rollcall' ? 'app' : dnsLabel(flag ?? app ?? 'app')
  const image = `${REPOSITORY}:${archive.tag}`
  const used = clusterings.find(usesKubernetes)
  const translation = used && translate(used)
  const titles = workloads.map(({ title, file }) => `${title} in ${file}`).join(', ')
  /** Undefined if no workload has the value, and a placeholder if they differ or have a template. */
  const agreed = (what: string, values: readonly (string | undefined)[]): string | undefined => {
    const [only, ...others] = new Set(values)
    if (values.length === 0) return undefined
    return only !== undefined && others.length === 0 ? only : placeholder(`${what} of ${titles}`)
  }
  const selector = agreed(
    'the label selector for the pods',
    workloads.map((each) => each.selector),
  )
  const basename = requiredBasename(
    all.map(({ node }) => node),
    clusterings,
  )
  const pods: FoundSource = {
    kind: 'kubernetes',
    options: { resource: 'pods', selector: selector ?? `app=${guess}`, basename },
  }
  const {
    kind,
    options: { namespace: configured, ...options },
  } = translation === undefined ? pods : withoutVariables(translation.source)
  const namespace =
    configured ??
    agreed(
      'the namespace',
      workloads.flatMap((each) => each.namespaces.map(({ value }) => value)),
    )
  const secrets = workloads.flatMap((each) => each.secret ?? [])
  const secret = agreed(
    'the name of the cookie secret',
    secrets.map((each) => each.name),
  )
  const key = agreed(
    'the key in the cookie secret',
    secrets.map((each) => each.key),
  )
  const disagreements = [
    ...new Set(workloads.flatMap(({ environment }) => environment.disagreements)),
    ...disagreementNotes(
      NAME_MODE,
      workloads.map(({ file }, index) => ({ file, value: releases[index]?.names })),
    ),
  ]
  const mayShareNamespace = isPlaceholder(selector) || workloads.some(({ hasAffix }) => hasAffix)
  const needsVariable = mayShareNamespace || isCustomName(name, app)
  const called = needsVariable ? `\${${CONTROLLER_VARIABLE}}` : name
  const files = {
    Dockerfile: dockerfileFor(archive, { hasConfig: false }),
    ...manifests,
    'kustomization.yaml': edited(manifests, 'kustomization.yaml', [[['namespace'], namespace]]),
    'rbac.yaml': rbacFor(manifests['rbac.yaml'] ?? '', { kind, options }),
    'rollcall.yaml': edited(manifests, 'rollcall.yaml', [
      [['topologies', 'app', 'sources', 0, 'kubernetes'], options],
    ]).replace('- kubernetes:', `- ${kind}:`),
    'statefulset.yaml': edited(manifests, 'statefulset.yaml', [
      [[...CONTAINER, 'image'], image],
      [[...SECRET, 'secretName'], secret ?? `${guess}-cookie`],
      [[...SECRET, 'items', 0, 'key'], key],
    ]),
  }
  const first = {
    files: Object.fromEntries(Object.entries(files).map(([file, text]) => [`${DIRECTORY}/${file}`, text])),
    notes: [
      `Two controller pods connect the pods of ${titles === '' ? 'your app' : titles}.`,
      ...nameNotes,
      ...placeholderNotes(
        { kind, options },
        {
          [`namespace in ${DIRECTORY}/kustomization.yaml`]: namespace,
          [`secretName in ${DIRECTORY}/statefulset.yaml`]: secret,
          [`key in ${DIRECTORY}/statefulset.yaml`]: key,
        },
      ),
      ...section('Check:', [
        ...(workloads.length > 0
          ? []
          : [
              used === undefined
                ? `No manifest of the release was found. Set the label selector of your pods in ${DIRECTORY}/rollcall.yaml.`
                : `No manifest of the release was found, so only ${used.strategy} points to Kubernetes. For other platforms: examples/container-platforms.md.`,
            ]),
        ...(namespace === undefined
          ? [`The namespace is default. If the app uses a different one, set it in ${DIRECTORY}/kustomization.yaml.`]
          : []),
        ...(secret === undefined
          ? [
              `The secret named in ${DIRECTORY}/statefulset.yaml must contain the nodes' cookie.${release.startedBy === 'mix' ? ' Give it to the pods as RELEASE_COOKIE, or each build makes a new one.' : ''}`,
            ]
          : []),
        ...(workloads.some(({ isRenamed }) => isRenamed)
          ? [`kustomize may rename the cookie secret. ${DIRECTORY}/statefulset.yaml needs its final name.`]
          : []),
        ...(isPlaceholder(options['resource'])
          ? [`For endpointslices, change the rule in ${DIRECTORY}/rbac.yaml too.`]
          : []),
        ...workloads.flatMap(workloadNotes),
        ...namespaceNotes(workloads, used, configured),
        ...(options['resource'] === 'pods' ? selectorNotes(workloads, used, options['selector']) : []),
        ...disagreements,
        ...new Set(
          all.flatMap((each) => [
            ...(disagreements.length > 0 || each.isNameDisputed ? [NAME_ADVICE] : hostNotes(each)),
            ...basenameNotes(used, each),
            ...cookieNotes(each),
            ...each.warnings,
          ]),
        ),
        ...patternNotes(options['basename']),
        ...(workloads.length > 1 && options['basename'] === undefined
          ? ['Nodes with different basenames form separate clusters. For one cluster, add basename: "*" to the source.']
          : []),
        ...(translation?.warnings ?? []),
      ]),
      `Replace ${REPOSITORY} with your own image name, below and in ${DIRECTORY}/statefulset.yaml. For ARM nodes, build for linux/arm64.`,
      // These names have no namespace, so one image of the app works in all of them.
      ...bootNotes([`boot@${called}-0.${called}`, `boot@${called}-1.${called}`], release),
      needsVariable
        ? `For those names, set ${CONTROLLER_VARIABLE}=${name} in the app's pods, in this environment only.`
        : 'Each environment needs its own namespace and controllers: docs/guides/kubernetes.md#a-second-environment.',
    ],
    next: [
      `docker build --platform ${PLATFORM} -t ${image} ${DIRECTORY}`,
      `docker push ${image}`,
      `kubectl apply -k ${DIRECTORY}`,
    ],
  }
  return { ...withArchive(first, DIRECTORY, archive), used }
}

/** The manifests, with this name for the controllers' objects, label and DNS names. */
function manifestsNamed(name: string): typeof MANIFESTS {
  return Object.fromEntries(Object.entries(MANIFESTS).map(([file, text]) => [file, text.replaceAll(OBJECT_NAME, name)]))
}

/** The name of the controllers that the nodes already call. */
function nameInBootFlags({ syncNodes }: ReleaseSettings): ExistingName | undefined {
  const [first] = syncNodes.flatMap(({ file, text }) => {
    const name = /\bboot@([a-z\d-]{1,52})-0\.\1\b/.exec(text)?.[1]
    return name === undefined ? [] : { name, file }
  })
  return first
}

/** The permissions for a source. A `dns` source does not call the API server, so it gets only the ServiceAccount, which comes first. */
function rbacFor(text: string, { kind, options }: FoundSource): string {
  if (kind !== 'kubernetes') {
    return text.replace(/^#.*/, `# The ${kind} source needs no permissions.`).replace(/^---\n[^]*/m, '')
  }
  if (options['resource'] !== 'endpointslices') return text
  return text.replace('[""]', '[discovery.k8s.io]').replace('[pods]', '[endpointslices]')
}

/** Warns if the manifests, their overlays and the strategy have different namespaces. */
function namespaceNotes(workloads: readonly Workload[], used: Clustering | undefined, configured: unknown): string[] {
  const isKnown = used !== undefined && typeof configured === 'string' && !isPlaceholder(configured)
  const claims = [
    ...(isKnown ? [{ file: used.file, value: configured }] : []),
    ...workloads.flatMap(({ namespaces }) => namespaces),
  ]
  return disagreementNotes('namespace', claims, `Set this environment's in ${DIRECTORY}/kustomization.yaml.`)
}

/** Warns if the strategy's selector wants another value for one of a workload's labels. */
function selectorNotes(workloads: readonly Workload[], used: Clustering | undefined, selector: unknown): string[] {
  if (used === undefined) return []
  const selectors = [{ file: used.file, selector: String(selector) }, ...workloads]
  const labels = selectors.flatMap(({ file, selector: text = '' }) =>
    Array.from(text.matchAll(LABEL), ([, key = '', value]) => ({ file, key, value })),
  )
  return [...Map.groupBy(labels, ({ key }) => key)]
    .filter(([, claims]) => claims[0]?.file === used.file)
    .flatMap(([key, claims]) =>
      disagreementNotes(`pod label ${key}`, claims, `The source assumes the one in ${used.file}.`),
    )
}

function workloadNotes({ title, environment: { unread }, hasHostNetwork }: Workload): string[] {
  return [
    ...(unread.length === 0 ? [] : [`${title} gets variables that init cannot read, from: ${unread.join(', ')}.`]),
    ...(hasHostNetwork
      ? [
          `${title} uses the host's network. To join at boot, it needs dnsPolicy: ClusterFirstWithHostNet and a rule in ${DIRECTORY}/network.yaml.`,
        ]
      : []),
  ]
}

/** The nodes dial each other by the hosts in their names, whatever the controller does. */
function hostNotes({ node, host, names, startedBy }: ReleaseSettings): string[] {
  const setting = startedBy === 'mix' || startedBy === undefined ? 'RELEASE_NODE' : '-name'
  if (node === undefined)
    return [`init found no ${setting}. Other pods cannot resolve a pod's host name. ${NAME_ADVICE}`]
  if (names === 'short')
    return [`The nodes have short names, so they cannot call the controllers at boot. ${NAME_ADVICE}`]
  if (isOwnAddress(host ?? '')) return []
  return [`${setting} has a host name. The other pods must be able to resolve it, even before the pod is ready.`]
}

/** The text of a manifest with other values at these paths. Everything else stays as it is written there. */
function edited(
  manifests: typeof MANIFESTS,
  file: string,
  values: readonly (readonly [path: readonly (string | number)[], value: unknown])[],
): string {
  return values.reduce((text, [path, value]) => {
    const node = parseDocument(text).getIn(path, true)
    if (value === undefined) return text
    if (!isNode(node) || !node.range) throw new TypeError(`The template ${file} has no ${path.join('.')}.`)
    const [start, end] = node.range
    return text.slice(0, start) + toFlowYaml(value) + text.slice(end)
  }, manifests[file] ?? '')
}
