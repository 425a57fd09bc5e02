import { readProject } from './project/project.ts'
import { type FoundSource, sourceOfQuery, sourceOfTopology } from './project/strategies.ts'
import { findWorkloads } from './project/workload.ts'
import { configText } from './config-text.ts'
import { CONFIG, type FirstFiles } from './first-files.ts'
import { flyFiles, readFlyApp } from './fly.ts'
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
export async function firstFiles(
  place: InitPlace | undefined,
  { folder, env, pack }: InitContext,
): Promise<FirstFiles> {
  if (place === 'local') return await localFiles(env)
  const project = readProject(folder)
  const app = place === 'kubernetes' ? undefined : readFlyApp(folder)
  if (place === 'fly' || app !== undefined) return flyFiles(app, project, await pack())
  const workloads = findWorkloads(folder)
  if (place === 'kubernetes' || workloads.length > 0 || project.topologies.some(namesKubernetes)) {
    return kubernetesFiles(workloads, project, await pack())
  }
  const [first] = project.topologies.flatMap((topology) => sourceOfTopology(topology, project.basename) ?? [])
  const source = first ?? sourceOfQuery(project)
  const unset = source === undefined ? [] : variablesIn(source).filter((name) => !env[name])
  if (source !== undefined && unset.length === 0) return sourceFiles(source, unset)
  // In development, Phoenix leaves the query of dns_cluster unset.
  const local = await localFiles(env)
  return source === undefined || local.nodes.length > 0 ? local : sourceFiles(source, unset)
}

/** The variables without a default, or with an empty one. */
function variablesIn({ options }: FoundSource): string[] {
  return [...JSON.stringify(options).matchAll(/\$\{(\w+)(?::-)?\}/g)].map(([, name = '']) => name)
}

function sourceFiles(source: FoundSource, unset: readonly string[]): FirstFiles {
  return {
    files: { [CONFIG]: configText(source) },
    notes: [
      `It finds the nodes ${source.from}.`,
      ...(source.isAnnounced ? ['Run an agent beside each node, with the name of that node:'] : []),
    ],
    next: [
      ...unset.map((name) => `export ${name}=...`),
      source.isAnnounced ? 'RELEASE_NODE=app@10.0.0.5 rollcall agent' : 'rollcall agent',
    ],
  }
}
