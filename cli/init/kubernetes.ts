import { isNode, parseDocument } from 'yaml'
import type { ClusterTopology, ElixirProject } from './project/project.ts'
import type { Workload } from './project/workload.ts'
import { bootNotes } from './boot-notes.ts'
import { inOneLine } from './config-text.ts'
import { dockerfileFor, type FirstFiles, FOLDER, withArchive } from './first-files.ts'
import { MANIFESTS } from './manifests.ts'
import type { PackageArchive } from './package-archive.ts'

const REPOSITORY = 'registry.example.com/rollcall'
// Without it, Docker on a Mac builds an arm64 image, which most clusters cannot run.
const PLATFORM = 'linux/amd64'
// As in the manifests. They have no namespace, so one image of the app works in all of them.
const BOOT_NAMES = ['boot@rollcall-0.rollcall', 'boot@rollcall-1.rollcall']
const CONTAINER = ['spec', 'template', 'spec', 'containers', 0]
const SECRET = [...CONTAINER, 'env', 0, 'valueFrom', 'secretKeyRef']

/** Whether libcluster finds the nodes in Kubernetes. */
export function namesKubernetes({ strategy }: ClusterTopology): boolean {
  return strategy.startsWith('Cluster.Strategy.Kubernetes')
}

/**
 * The manifests of infra/kubernetes/controller, with the labels, the names and the secret of this project, as far as its manifests and its libcluster
 * say them.
 */
export function kubernetesFiles(
  workloads: readonly Workload[],
  { basename, topologies }: ElixirProject,
  archive: PackageArchive,
): FirstFiles {
  const image = `${REPOSITORY}:${archive.tag}`
  const told = topologies.find(namesKubernetes)
  const option = (name: string) => {
    const value = told?.config[name]
    return typeof value === 'string' && value !== '' ? value : undefined
  }
  const releases = workloads.filter((each) => each.basename !== undefined || each.secret !== undefined)
  const [workload, ...others] = releases.length > 0 ? releases : workloads
  const own = others.length === 0 ? workload : undefined
  const selector = option('kubernetes_selector') ?? own?.selector
  const base = own?.basename ?? option('kubernetes_node_basename') ?? option('application_name') ?? basename
  const host = option('mode')
  const source = {
    resource: 'pods',
    selector: selector ?? 'app=app',
    basename: base ?? 'app',
    ...(host !== undefined && host !== 'ip' && { host, service: option('kubernetes_service_name') }),
  }
  const files = {
    Dockerfile: dockerfileFor(archive),
    ...MANIFESTS,
    'kustomization.yaml': edited('kustomization.yaml', [
      [['namespace'], option('kubernetes_namespace') ?? own?.namespace],
    ]),
    'rollcall.yaml': edited('rollcall.yaml', [[['topologies', 'app', 'sources', 0, 'kubernetes'], source]]),
    'statefulset.yaml': edited('statefulset.yaml', [
      [[...CONTAINER, 'image'], image],
      [[...SECRET, 'name'], own?.secret?.name],
      [[...SECRET, 'key'], own?.secret?.key],
    ]),
  }
  const from = [own?.file, told?.file].filter((file) => file !== undefined)
  const first = {
    files: Object.fromEntries(Object.entries(files).map(([name, text]) => [`${FOLDER}/${name}`, text])),
    notes: [
      `Two pods of rollcall connect the pods with the label ${source.selector}${from.length === 0 ? '' : `, as in ${from.join(' and ')}`}.`,
      ...(selector === undefined ? [`Write the label of your pods into ${FOLDER}/rollcall.yaml.`] : []),
      ...(own?.basename === undefined ? [`The nodes must be named ${source.basename}@<address of the pod>.`] : []),
      ...(own?.secret === undefined
        ? [`Their cookie must be in the secret that ${FOLDER}/statefulset.yaml names.`]
        : []),
      `Replace ${REPOSITORY} with your own image name, below and in ${FOLDER}/statefulset.yaml. For ARM nodes, build for linux/arm64.`,
      ...bootNotes(BOOT_NAMES),
    ],
    next: [
      `docker build --platform ${PLATFORM} -t ${image} ${FOLDER}`,
      `docker push ${image}`,
      `kubectl apply -k ${FOLDER}`,
    ],
  }
  return withArchive(first, FOLDER, archive)
}

/** The text of a manifest with other values at these paths. Everything else stays as it is written there. */
function edited(
  file: string,
  values: readonly (readonly [path: readonly (string | number)[], value: unknown])[],
): string {
  return values.reduce((text, [path, value]) => {
    const node = parseDocument(text).getIn(path, true)
    if (value === undefined) return text
    if (!isNode(node) || !node.range) throw new TypeError(`expected ${path.join('.')} in ${file}, got nothing there`)
    const [start, end] = node.range
    return text.slice(0, start) + inOneLine(value) + text.slice(end)
  }, MANIFESTS[file] ?? '')
}
