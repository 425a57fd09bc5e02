// `init --upgrade`: puts the running version into a function's project. It replaces only what nobody edits: the
// tarball, its line in package.json, a path into it in bundle.ts, and the copy of the Erlang client. The environments
// of an app share that client, so in the app's directory it upgrades them all. Each is deployed on its own.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fieldsOf } from '../../../agent/config/yaml.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { yieldToLoop } from '../../../runtime/clock.ts'
import { VERSION } from '../../../runtime/version.ts'
import { type Findings, listFindings } from '../../config/findings.ts'
import {
  deployCommand,
  deployedConfigFile,
  findProjects,
  type FunctionHost,
  type FunctionProject,
  projectIn,
  readJsonFile,
  readTextFile,
  targetOf,
} from '../../project/function-project.ts'
import { readCommandConfig } from '../../project/read-config.ts'
import { shellWord } from '../../terminal/shell-word.ts'
import { numberSteps, type Step } from '../../terminal/steps.ts'
import { findExistingName, nameDeployment } from '../deployment-name.ts'
import { mainDirectory } from '../function-directory.ts'
import { installStep, isJavaScriptProject } from '../javascript-steps.ts'
import type { PackageArchive } from '../package-archive.ts'
import { openProject } from '../project/project-files.ts'
import { section } from '../report.ts'
import { TEMPLATES } from '../templates.ts'
import { type FileEntry, writeFiles } from '../write-files.ts'
import { newBundleScript } from './bundle-script.ts'
import { manualEdits } from './manual-edits.ts'
import { isOlder, versionIn } from './versions.ts'

interface UpgradeOptions {
  /** The value of `--app`, which selects one deployment. */
  readonly flag?: string | undefined
  readonly pack: () => Promise<PackageArchive>
}

/** A project as it is before the upgrade. */
interface InstalledProject extends FunctionProject {
  /** The value of `rollcall` in its package.json. */
  readonly dependency: string
  readonly isScheduled: boolean
  /** A further environment uses production's client, and a scheduled controller needs none. */
  readonly hasClient: boolean
}

/** The result of an upgrade. */
interface Upgrade {
  /** False if a project needs an edit first. Then none has changed. */
  readonly isDone: boolean
  readonly lines: readonly string[]
}

/** Upgrades the projects of a host. If it throws, no project has changed. */
export async function upgradeProjects(host: FunctionHost, { flag, pack }: UpgradeOptions): Promise<Upgrade> {
  const projects = selectProjects(host, flag).map(readProject)
  const findings = await Promise.all(projects.map(findingsOf))
  const warnings = section(
    'Warnings:',
    findings.flatMap((each) => each.warnings).map(({ message }) => message),
  )
  const errors = findings.flatMap((each) => each.errors).map(({ message }) => message)
  if (errors.length > 0) {
    const heading = `Nothing was changed, because rollcall ${VERSION} needs these edits. Make them, and upgrade again:`
    return { isDone: false, lines: [...section(heading, errors), ...warnings] }
  }
  const { file, bytes } = await pack()
  if (bytes === undefined) {
    const advice = `Run npx --package <tarball> rollcall init ${host} --upgrade instead.`
    throw new RollcallError(
      'usage',
      `This rollcall has no package to upgrade with, as in the single executable. ${advice}`,
    )
  }
  const edits = projects.map((project) => manualEdits(project, project.isScheduled))
  const entries = projects.flatMap((project) => newFiles(project, { file, bytes }))
  const replaced = projects.flatMap((project) => oldPaths(project, file))
  const scripts = projects.map(newBundleScript).filter((script) => script !== undefined)
  const scriptPaths = scripts.map(([path]) => path)
  // A Ctrl-C that came meanwhile ends the command here, before anything is written.
  await yieldToLoop()
  writeFiles([...entries, ...scripts], [...replaced, ...scriptPaths])
  const lines = [
    ...projects.map((project) => describeUpgrade(project, file)),
    ...scriptPaths.map((path) => `${path} now has the path of this version's AWS clients.`),
    'The name, the config and the tokens are unchanged.',
    // The project's own command is the version that it already has.
    ...(projects.every(({ dependency }) => dependency === `file:${file}`) ? [newerTarballAdvice(host)] : []),
    ...numberSteps([...edits.flat(), deployStep(projects), ...projects.map((project) => clientStep(project, file))]),
    '',
    `After npm install, ${join(projects[0]?.directory ?? '', 'node_modules/rollcall/CHANGELOG.md')} says what else has changed.`,
    ...warnings,
  ]
  return { isDone: true, lines }
}

function selectProjects(host: FunctionHost, flag: string | undefined): FunctionProject[] {
  if (projectIn('.')?.host === host) return [{ directory: '.', host }]
  const all = findProjects().filter((project) => project.host === host)
  if (all.length === 0) {
    // Without --upgrade, init would write a project with the same name and new tokens.
    const advice = `Run this in the project, usually ${mainDirectory(host)}, or in the directory that has it.`
    throw new RollcallError('usage', `No project of init ${host} was found here. ${advice}`)
  }
  if (flag === undefined) return all
  const files = openProject('.')
  const { name } = nameDeployment({ flag })
  const existing = ([host, 'scheduled'] as const).flatMap((kind) => findExistingName(files, kind)?.all ?? [])
  const named = existing.filter((each) => each.name === name || each.name === `${name}-controller`)
  const selected = all.filter(({ directory }) => named.some(({ file }) => file.startsWith(`${directory}/`)))
  if (selected.length > 0) return selected
  const directories = all.map(({ directory }) => directory).join(', ')
  throw new RollcallError('usage', `No deployment here is named ${name}. To upgrade ${directories}, remove --app.`)
}

/** Throws `usage` unless this version is known to be at least that of the project's package and client. */
function readProject(project: FunctionProject): InstalledProject {
  const { directory, host } = project
  const manifest = join(directory, 'package.json')
  const dependency = fieldsOf(readJsonFile(manifest)['dependencies'])['rollcall']
  if (typeof dependency !== 'string')
    throw new RollcallError('usage', `${manifest} has no rollcall under dependencies.`)
  const version = versionIn(dependency) ?? installedVersion(directory)
  const clientVersion = readClientVersion(directory)
  for (const [path, own] of [
    [manifest, version],
    [join(directory, 'client'), clientVersion],
  ] as const) {
    if (own === undefined || !isOlder(VERSION, own)) continue
    const fact = `${path} has rollcall ${own}, which is newer than this ${VERSION}.`
    throw new RollcallError('usage', `${fact} ${newerTarballAdvice(host)}`)
  }
  const isScheduled = targetOf(project) === 'scheduled'
  return { ...project, dependency, isScheduled, hasClient: clientVersion !== undefined }
}

function newerTarballAdvice(host: FunctionHost): string {
  return `To upgrade, run init from a newer tarball: npx --package <tarball> rollcall init ${host} --upgrade`
}

/** For a dependency that names no version, such as a git URL. */
function installedVersion(directory: string): string {
  const file = join(directory, 'node_modules/rollcall/package.json')
  if (existsSync(file)) return String(readJsonFile(file)['version'])
  const advice = 'Run npm install there, or set that dependency to the version that is deployed.'
  throw new RollcallError(
    'usage',
    `Cannot tell which version of rollcall ${join(directory, 'package.json')} has. ${advice}`,
  )
}

/** Undefined if the project has no client. Throws `usage` if its `client` is something else. */
function readClientVersion(directory: string): string | undefined {
  const client = join(directory, 'client')
  if (!existsSync(client)) return undefined
  const file = join(client, 'src/rollcall.app.src')
  const [, version] = (existsSync(file) && /\{\s*vsn\s*,\s*"(.+?)"/.exec(readTextFile(file))) || []
  if (version !== undefined) return version
  throw new RollcallError('usage', `${client} is not rollcall's Erlang client: ${file} names no version. Move it away.`)
}

function newFiles(
  { directory, dependency, hasClient }: InstalledProject,
  archive: Required<Omit<PackageArchive, 'tag'>>,
): FileEntry[] {
  const manifest = join(directory, 'package.json')
  // Only this value changes, so the file keeps its layout and its line endings.
  const before = readFileSync(manifest, 'utf8')
  const after = before.replace(
    /("dependencies"\s*:\s*\{[^}]*?"rollcall"\s*:\s*)"(?:[^"\\]|\\.)*"/,
    `$1"file:${archive.file}"`,
  )
  if (after === before && dependency !== `file:${archive.file}`) {
    throw new RollcallError('usage', `Cannot edit the line of rollcall in ${manifest}. Write its key as "rollcall".`)
  }
  const clientFiles = hasClient ? Object.entries(TEMPLATES.client) : []
  return [
    [join(directory, archive.file), archive.bytes],
    ...clientFiles.map(([path, text]): FileEntry => [join(directory, 'client', path), text]),
    [manifest, after],
  ]
}

/** A tarball outside the project may have other users, so it stays. */
function oldPaths({ directory, dependency }: InstalledProject, newTarball: string): string[] {
  const [, oldTarball = newTarball] = /^(?:file:)?(?:\.\/)?([\w.-]+\.tgz)$/.exec(dependency) ?? []
  return [...new Set([oldTarball, newTarball, 'client', 'package.json'])].map((name) => join(directory, name))
}

function describeUpgrade({ directory, dependency, hasClient }: InstalledProject, tarball: string): string {
  const name = directory === '.' ? 'This project' : directory
  if (dependency === `file:${tarball}`) return `${name} already has ${tarball}, from which this command runs.`
  const withClient = hasClient ? ', and the client of that version' : ''
  return `${name} now has ${tarball} instead of ${dependency.replace(/^file:/, '')}${withClient}.`
}

/** The config is not replaced, so this version must accept it as it is. */
async function findingsOf(project: FunctionProject): Promise<Findings> {
  try {
    const file = await deployedConfigFile(project)
    return listFindings(await readCommandConfig(file), { file, env: process.env, host: targetOf(project) })
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    return { errors: [error], warnings: [] }
  }
}

/** Production's directory sorts first, and is deployed last. */
function deployStep(projects: readonly InstalledProject[]): Step {
  const commands = projects.toReversed().map((project) => {
    const deploy = ['npm install', deployCommand(project) ?? []].flat().join(' && ')
    return project.directory === '.' ? deploy : `(cd ${shellWord(project.directory)} && ${deploy})`
  })
  if (projects[0]?.host !== 'serve') return section('Deploy, with the same options as before:', commands)
  return [
    ...section("Deploy, on the function's machine:", commands),
    'Then restart the function. For systemd, see docs/guides/self-hosting.md#systemd.',
  ]
}

function clientStep({ directory, hasClient }: InstalledProject, tarball: string): Step {
  if (!hasClient) return []
  const files = openProject('.')
  // The function's own directory has a package.json too.
  if (directory !== '.' && isJavaScriptProject(files)) return installStep({ directory, tarball, files })
  return [`Build your app with the new ${join(directory, 'client')}, and restart its nodes one at a time.`]
}
