// Detects where a project's nodes run, and calls the generator for that platform.
import { RollcallError } from '../../core/common/error.ts'
import { isPlaceholder } from '../../core/config/text/placeholders.ts'
import { type ComposeFile, findComposeFiles } from './project/compose-file.ts'
import { type FlyApp, readFlyApp } from './project/fly-app.ts'
import { type BeamProject, readProject } from './project/project.ts'
import { openProject, type ProjectFiles } from './project/project-files.ts'
import { readRelease } from './project/release.ts'
import { findWorkloads, type Workload } from './project/workload.ts'
import { clusteringNotes, section, skippedNotes } from './report.ts'
import { sourceFiles, unsetVariables } from './source-files.ts'
import { choose, isForProduction } from './strategies/choose.ts'
import { strategyNamed } from './strategies/table.ts'
import { translate } from './strategies/translate.ts'
import type { InitOutput, ProjectInitOutput } from './output.ts'
import { composeFiles } from './compose.ts'
import { flyFiles } from './fly.ts'
import { FOR_ERLANG, isServiceProject } from './javascript-steps.ts'
import { kubernetesFiles, usesKubernetes } from './kubernetes.ts'
import { localFiles } from './local-nodes.ts'
import { basenameNotes, cookieNotes } from './node-notes.ts'
import type { PackageArchive } from './package-archive.ts'

/** Where the nodes run: in Kubernetes, on Fly.io, under Docker Compose or on this machine. */
export type InitPlatform = 'kubernetes' | 'fly' | 'compose' | 'local'

/** Where `init` runs. */
export interface InitContext {
  readonly directory: string
  readonly env: NodeJS.ProcessEnv
  /** The value of `--app`. */
  readonly flag?: string | undefined
  /** Packs rollcall. It is called only for files that install it, because that takes seconds in a clone. */
  readonly pack: () => Promise<PackageArchive>
}

type ProjectContext = InitContext & { readonly files: ProjectFiles; readonly project: BeamProject }

/** What the project has for each platform. */
interface PlatformFiles {
  readonly fly: FlyApp | undefined
  readonly workloads: readonly Workload[]
  readonly compose: readonly ComposeFile[]
  readonly others: readonly OtherPlatform[]
}

/** A platform for which `init` writes no deployment, and the file that shows it. */
interface OtherPlatform {
  readonly name: string
  readonly file: string
}

const SIGNS: readonly (readonly [name: string, directory: string, file: RegExp])[] = [
  ['Render', '', /^render\.ya?ml$/],
  ['Railway', '', /^railway\.(toml|json)$/],
  ['Railway', '.railway/', /^railway\./],
  ['Docker Swarm', '', /^(docker-)?stack([.-]\w+)?\.ya?ml$/],
  ['Kamal', 'config/', /^deploy(\.\w+)?\.yml$/],
  ['Gigalixir or Heroku', '', /^elixir_buildpack\.config$/],
  ['Nomad', '', /\.nomad(\.hcl)?$/],
]

const UNKNOWN_LANGUAGE =
  'init found no mix.exs, gleam.toml or rebar.config here, so it does not know the language, or how the nodes start.'
const FOR_JAVASCRIPT =
  'This is a JavaScript project, and its services need a discovery function. Run rollcall init worker, init lambda or init serve: docs/guides/javascript.md.'

/** Generates the files for a project. Without `platform`, it is detected. Throws `usage` in a JavaScript project. */
export async function generateInitFiles(platform: InitPlatform | undefined, given: InitContext): Promise<InitOutput> {
  const files = openProject(given.directory)
  if (isServiceProject(files)) throw new RollcallError('usage', `${FOR_JAVASCRIPT} ${FOR_ERLANG}`)
  const project = await readProject(files, (module) => strategyNamed(module)?.library)
  const { used, ...first } = await filesForPlatform(platform, { ...given, files, project })
  return {
    ...first,
    notes: [
      ...(project.directory === '' ? [] : [`init read the app in ${project.directory}.`]),
      ...clusteringNotes(project.clusterings, used),
      ...skippedNotes(files),
      ...first.notes,
    ],
  }
}

async function filesForPlatform(asked: InitPlatform | undefined, context: ProjectContext): Promise<ProjectInitOutput> {
  const { files, project } = context
  if (asked === 'local') return await filesForThisMachine(context)
  const isWanted = (platform: InitPlatform): boolean => (asked ?? platform) === platform
  const workloads = isWanted('kubernetes') ? await findWorkloads(files, project) : []
  const found: PlatformFiles = {
    fly: isWanted('fly') ? await readFlyApp(files, context.flag) : undefined,
    workloads: workloads.filter(({ isRelease }) => isRelease),
    compose: isWanted('compose') ? await findComposeFiles(files, project, context.env['COMPOSE_FILE']) : [],
    others: asked === undefined ? findOtherPlatforms(files) : [],
  }
  const platform = asked ?? detectPlatform(found, project)
  for (const { file, title, isRelease } of platform === 'fly' ? [] : workloads) {
    if (!isRelease) files.skip(`${title} in ${file}`, 'it does not look like the release')
  }
  const first = await generate(platform, found, context)
  return { ...first, notes: [...first.notes, ...platformNotes(platform, found)] }
}

function findOtherPlatforms(files: ProjectFiles): OtherPlatform[] {
  return SIGNS.flatMap(([name, directory, sign]) => {
    const file = files.names(directory).find((each) => sign.test(each))
    return file === undefined ? [] : { name, file: directory + file }
  })
}

/**
 * A platform's own file is better evidence than a strategy: Render and Gigalixir use libcluster's strategies for Kubernetes. Compose comes last,
 * because many projects use it only for development.
 */
function detectPlatform({ fly, workloads, compose, others }: PlatformFiles, project: BeamProject) {
  if (fly !== undefined) return 'fly'
  if (workloads.length > 0) return 'kubernetes'
  if (others.length > 0) return undefined
  if (compose.some((file) => runsCluster(file, project))) return 'compose'
  return project.clusterings.some(usesKubernetes) ? 'kubernetes' : undefined
}

/** Whether a Compose file starts named nodes, and the project's strategy does not show that production runs elsewhere. */
function runsCluster({ services, text }: ComposeFile, { clusterings, language }: BeamProject): boolean {
  const isShell = ({ release }: (typeof services)[number]) =>
    release.startedBy === 'command' && release.node === undefined && language !== 'gleam'
  if (services.every(isShell)) return false
  const used = choose(clusterings.filter(isForProduction))
  const source = used?.evidence === 'config' ? translate(used)?.source : undefined
  if (used === undefined || source === undefined || source.isAnnounced || source.kind === 'epmd') return true
  if (source.kind !== 'dns' && source.kind !== 'static') return false
  const hosts = [source.options['query'] ?? source.options['nodes']]
    .flat()
    .map(String)
    .filter((each) => !isPlaceholder(each) && !each.includes('${'))
    .map((each) => each.replace(/^.*@|^tasks\./, ''))
  const words = new Set(text.split(/[^\w.-]+/))
  return hosts.length === 0 ? !usesKubernetes(used) : hosts.some((host) => words.has(host))
}

async function generate(
  platform: Exclude<InitPlatform, 'local'> | undefined,
  found: PlatformFiles,
  context: ProjectContext,
): Promise<ProjectInitOutput> {
  if (platform === undefined) return await filesForSource(found.others, context)
  const controller = { ...context, archive: await context.pack() }
  const first: ProjectInitOutput =
    platform === 'fly'
      ? flyFiles(found.fly, controller)
      : platform === 'compose'
        ? composeFiles(found.compose, controller)
        : kubernetesFiles(found.workloads, controller)
  return context.project.language === undefined ? { ...first, notes: [UNKNOWN_LANGUAGE, ...first.notes] } : first
}

/** Names the platforms that the project has files for, besides the one that was chosen. */
function platformNotes(chosen: InitPlatform | undefined, { workloads, compose, others }: PlatformFiles): string[] {
  const [workload] = chosen === 'kubernetes' ? [] : workloads
  const unnamed = compose.filter(({ file }) => !others.some((other) => other.file === file))
  // Without any platform, a file in which the app was not recognized is worth a line too.
  const [app] =
    chosen === 'compose'
      ? []
      : unnamed.filter(({ services }) => services.length > 0 || (chosen ?? others[0]) === undefined)
  return section('These files are not for:', [
    ...others.map(
      ({ name, file }) => `${name} (${file}). To run a controller there, see examples/container-platforms.md.`,
    ),
    ...(workload === undefined ? [] : [`Kubernetes (${workload.file}). For that, run rollcall init kubernetes.`]),
    ...(app === undefined ? [] : [`Docker Compose (${app.file}). If your nodes run there, run rollcall init compose.`]),
  ])
}

/** A plain config, for a platform that `init` does not know or writes no deployment for. */
async function filesForSource(others: readonly OtherPlatform[], context: ProjectContext): Promise<ProjectInitOutput> {
  const { files, project, env } = context
  const used = choose(project.clusterings)
  if (used === undefined) return await filesForThisMachine(context)
  if (used.strategy === 'Cluster.Strategy.LocalEpmd') return { ...(await filesForThisMachine(context)), used }
  const source = translate(used)?.source
  // In development, Phoenix leaves the query of dns_cluster unset.
  if (used.strategy === 'DNSCluster' && source !== undefined && unsetVariables(source, env).length > 0) {
    const local = await filesForThisMachine(context)
    const why = `For production, set ${unsetVariables(source, env).join(' and ')} and run init again.`
    if (local.hasNodes) return { ...local, notes: [...local.notes, why] }
  }
  const release = readRelease(files, project)
  const more = [
    others.length === 0
      ? 'init does not know where production runs, so this is only the config. To deploy it: docs/guides/controller.md.'
      : "A controller in its own service does not have the app's variables. Give it the values that the app has.",
    ...basenameNotes(used, release),
    ...cookieNotes(release),
    ...release.warnings,
    ...(isForProduction(used) ? [] : ['This config is not for production: init found no topology for it.']),
  ]
  return { ...sourceFiles(used, more, env), used }
}

async function filesForThisMachine({
  project: { language, clusterings },
  env,
}: ProjectContext): Promise<InitOutput & { readonly hasNodes: boolean }> {
  const { nodes, ...local } = await localFiles(env)
  const isProject = language !== undefined || clusterings.length > 0
  const only = isProject
    ? ['This config is only for the nodes on this machine. docs/reference/sources.md has the sources for production.']
    : []
  return { ...local, notes: [...local.notes, ...only], hasNodes: nodes.length > 0 }
}
