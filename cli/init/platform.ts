import { readFlyApp } from './project/fly-app.ts'
import { type ElixirProject, readProject } from './project/project.ts'
import { openProject, type ProjectFiles } from './project/project-files.ts'
import { findWorkloads } from './project/workload.ts'
import { clusteringNotes, section } from './report.ts'
import { sourceFiles, unsetVariables } from './source-files.ts'
import { choose, isForProduction } from './strategies/choose.ts'
import { strategyNamed } from './strategies/table.ts'
import { translate } from './strategies/translate.ts'
import type { FirstFiles, ProjectFirstFiles } from './first-files.ts'
import { flyFiles } from './fly.ts'
import { kubernetesFiles, namesKubernetes } from './kubernetes.ts'
import { localFiles } from './local-nodes.ts'
import type { PackageArchive } from './package-archive.ts'

/** Where the nodes run: in Kubernetes, on Fly.io or on this machine. */
export type InitPlace = 'kubernetes' | 'fly' | 'local'

/** Where `init` runs. */
export interface InitContext {
  readonly folder: string
  readonly env: NodeJS.ProcessEnv
  /** Packs rollcall. It is called only for files that install it, because that takes seconds in a clone. */
  readonly pack: () => Promise<PackageArchive>
}

/**
 * Makes the first files for the project in a folder. Without `place` the project decides: a fly.toml, then manifests of Kubernetes, then the config
 * of libcluster or dns_cluster. If it says nothing, the files are for the nodes on this machine.
 */
export async function firstFiles(place: InitPlace | undefined, context: InitContext): Promise<FirstFiles> {
  const files = openProject(context.folder)
  const project = readProject(files, (module) => strategyNamed(module)?.library)
  const { taken, ...first } = await filesAt(place, { ...context, files, project })
  const skipped = [...files.skipped].map(([file, reason]) => `${file}: ${reason}`)
  return {
    ...first,
    notes: [...clusteringNotes(project.clusterings, taken), ...section('Skipped:', skipped), ...first.notes],
  }
}

async function filesAt(
  place: InitPlace | undefined,
  { files, project, env, pack }: InitContext & { readonly files: ProjectFiles; readonly project: ElixirProject },
): Promise<ProjectFirstFiles> {
  if (place === 'local') return await thisMachine(project, env)
  const app = place === 'kubernetes' ? undefined : readFlyApp(files)
  if (place === 'fly' || app !== undefined) return flyFiles(app, project, await pack())
  const workloads = findWorkloads(files, project.name)
  for (const { file, title, isRelease } of workloads) {
    if (!isRelease) files.skip(`${title} in ${file}`, 'it does not look like the release')
  }
  const releases = workloads.filter(({ isRelease }) => isRelease)
  if (place === 'kubernetes' || releases.length > 0 || project.clusterings.some(namesKubernetes)) {
    return kubernetesFiles(releases, project, await pack())
  }
  const taken = choose(project.clusterings)
  if (taken === undefined) return await thisMachine(project, env)
  if (taken.strategy === 'Cluster.Strategy.LocalEpmd') return { ...(await thisMachine(project, env)), taken }
  const source = translate(taken)?.source
  // In development, Phoenix leaves the query of dns_cluster unset.
  if (taken.strategy === 'DNSCluster' && source !== undefined && unsetVariables(source, env).length > 0) {
    const local = await thisMachine(project, env)
    const why = `For production, set ${unsetVariables(source, env).join(' and ')} and run init again.`
    if (local.hasNodes) return { ...local, notes: [...local.notes, why] }
  }
  const more = [
    ...project.release.warnings,
    ...(isForProduction(taken) ? [] : ['This config is not for production: init found no topology for it.']),
  ]
  return { ...sourceFiles(taken, more, env), taken }
}

async function thisMachine(
  { name, clusterings }: ElixirProject,
  env: NodeJS.ProcessEnv,
): Promise<FirstFiles & { readonly hasNodes: boolean }> {
  const { nodes, ...local } = await localFiles(env)
  const isProject = name !== undefined || clusterings.length > 0
  const only = isProject
    ? ['This config is only for the nodes on this machine. docs/reference/sources.md has the sources for production.']
    : []
  return { ...local, notes: [...local.notes, ...only], hasNodes: nodes.length > 0 }
}
