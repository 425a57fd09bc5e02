// Finds the project's Compose files, and the services in them that run the app.
import { delimiter, posix } from 'node:path'
import { type Fields, fieldsOf } from '../../../core/common/json.ts'
import { readEach, isGenerated, type ProjectFile, type ProjectFiles } from './project-files.ts'
import type { BeamProject } from './project.ts'
import { type ReleaseSettings, readRelease } from './release.ts'
import { containerSettings, plainSettings, type Variables } from './settings.ts'
import { isImageOf, RELEASE_VARIABLE } from './workload.ts'
import { at, documentsIn, stringsOf } from './yaml.ts'

/** A service that runs the app. */
export interface ComposeService {
  readonly name: string
  /** Its definition, with that of a service of the same file that it extends. */
  readonly fields: Fields
  readonly variables: Variables
  /** The networks that it joins. */
  readonly networks: readonly string[]
  readonly release: ReleaseSettings
}

/** A Compose file of the project. */
export interface ComposeFile extends ProjectFile {
  /** The files that `docker compose` needs with `-f`. Empty for the default file. */
  readonly commandFiles: readonly string[]
  readonly services: readonly ComposeService[]
  /** The names of all its services. */
  readonly names: readonly string[]
  /** The definitions of its networks, by name. */
  readonly networks: Fields
}

const COMPOSE_FILE = /^(docker-)?(compose|stack)([.-][\w.-]+)?\.ya?ml$/
// In the order in which Compose looks for them.
const DEFAULT_FILES = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml']
const SEARCH = { depth: 1, skip: ['node_modules', 'deps', '_build', 'vendor', 'test', 'examples'] }
const FOR_CI = /(^|[/._-])(ci|tests?|e2e)[/._-]/
const BEAM = /\b(elixir|erlang|gleam|mix|rebar3?|_build)\b/i
const ONE_OFF = /\b(eval|migrate|seed|sleep|mix (test|ecto\.\w+)$|rebar3 (ct|eunit))\b/
const STARTS_SERVER = /\b(start|server|foreground|run)\b/
// These names go into YAML, commands and node names without quoting.
const NAME = /^\w[\w.-]*$/

/**
 * Reads the files in `listed`, the value of COMPOSE_FILE. Without it, reads all Compose files: those for production
 * first, then the default one. A file for CI counts only if there is no other.
 */
export async function findComposeFiles(
  files: ProjectFiles,
  project: BeamProject,
  listed?: string,
): Promise<ComposeFile[]> {
  const found = listed
    ? listed.split(delimiter).flatMap((path) => files.read(posix.normalize(path)))
    : files.find('', COMPOSE_FILE, SEARCH).filter(({ file }) => !isGenerated(file))
  const defaultFile = listed ? undefined : DEFAULT_FILES.find((name) => found.some(({ file }) => file === name))
  const rankOf = ({ file }: ProjectFile): number => (/prod/.test(file) ? 0 : file === defaultFile ? 1 : 2)
  const sorted = found.toSorted((one, other) => rankOf(one) - rankOf(other))
  const all = await readEach(files, sorted, (each): ComposeFile => {
    const content = documentsIn(each, files)[0]?.content
    const services = fieldsOf(at(content, 'services'))
    return {
      ...each,
      commandFiles: listed ? found.map(({ file }) => file) : each.file === defaultFile ? [] : [each.file],
      services: appServices(services, { file: each.file, files, project }),
      names: Object.keys(services),
      networks: fieldsOf(at(content, 'networks')),
    }
  })
  return listed ? all : withoutCi(all, files)
}

function withoutCi(all: ComposeFile[], files: ProjectFiles): ComposeFile[] {
  const forCi = all.filter(({ file }) => FOR_CI.test(file))
  if (forCi.length === all.length) return all
  for (const { file, services } of forCi) {
    if (services.length > 0) files.skip(file, 'it seems to be for CI. To use it, set COMPOSE_FILE')
  }
  return all.filter((each) => !forCi.includes(each))
}

interface ComposeContext {
  readonly file: string
  readonly files: ProjectFiles
  readonly project: BeamProject
}

function appServices(services: Fields, { file, files, project }: ComposeContext): ComposeService[] {
  const beside = (...path: string[]): string => posix.join(posix.dirname(file), ...path)
  const all = Object.keys(services).map((name) => {
    const fields = extended(services, name)
    const { context = fields['build'], dockerfile = 'Dockerfile' } = fieldsOf(fields['build'])
    const directory = beside(typeof context === 'string' ? context : '.')
    // If the app's directory is known, another one is another app.
    const buildsApp =
      'build' in fields &&
      (project.language === undefined || ['./', project.directory].includes(posix.join(directory, '/')))
    const dockerfiles = buildsApp ? files.read(posix.join(directory, String(dockerfile))) : undefined
    const variables = variablesIn(fields['environment'])
    const commands = [fields['entrypoint'], fields['command']].map((words) => stringsOf(words).join(' '))
    const isApp =
      Object.keys(variables).some((each) => RELEASE_VARIABLE.test(each)) ||
      isImageOf(fields['image'], project) ||
      (dockerfiles?.length === 0 ? project.language !== undefined : dockerfiles?.some(({ text }) => BEAM.test(text))) ||
      commands.some((command) => /\b(erl|iex|elixir)\b.* --?s?name /.test(command.slice(0, 1_000)))
    return { name, fields, dockerfiles, variables, commands, isApp }
  })
  // One service can build the image that the others run.
  const builders = new Map(all.filter(({ isApp }) => isApp).map((each) => [each.fields['image'], each]))
  builders.delete(undefined)
  const awaited = all.flatMap(({ fields }) => Object.entries(fieldsOf(fields['depends_on'])))
  const tasks = new Set(
    awaited.filter(([, each]) => at(each, 'condition') === 'service_completed_successfully').map(([name]) => name),
  )
  return all.flatMap(({ name, fields, dockerfiles, variables, commands, isApp }) => {
    const builder = builders.get(fields['image'])
    if (!isApp && builder === undefined) return []
    const command = commands.join(' ').trim()
    if (!NAME.test(name) || tasks.has(name) || (ONE_OFF.test(command) && !STARTS_SERVER.test(command))) {
      files.skip(`the service ${name} in ${file}`, 'it does not seem to start a node')
      return []
    }
    const envFiles = [fields['env_file']].flat().flatMap((entry) => stringsOf(at(entry, 'path') ?? entry))
    const settings = [
      ...envFiles.flatMap((path) => files.read(beside(path)).map(plainSettings)),
      // Compose turns $$ into $.
      containerSettings(
        file,
        { ...variables, RELEASE_COOKIE: undefined },
        commands.map((each) => each.replaceAll('$$', '$')),
      ),
    ]
    const cookie = [containerSettings(file, { RELEASE_COOKIE: variables['RELEASE_COOKIE'] })]
    const release = readRelease(files, project, { settings, cookie, dockerfiles: dockerfiles ?? builder?.dockerfiles })
    return { name, fields, variables, networks: networksOf(fields), release }
  })
}

/** Follows one `extends`, if it stays in the file. Otherwise the key remains, for the caller to report. */
function extended(services: Fields, name: string): Fields {
  const { extends: parent, ...own } = fieldsOf(services[name])
  const { service = parent, file } = fieldsOf(parent)
  if (typeof service !== 'string' || file !== undefined) return fieldsOf(services[name])
  const base = fieldsOf(services[service])
  const environment = { ...variablesIn(base['environment']), ...variablesIn(own['environment']) }
  return { ...base, ...own, environment }
}

/** `environment` is a map, or a list of `NAME=value`. A variable without a value is taken from the shell or `.env`. */
function variablesIn(environment: unknown): Variables {
  const entries = Array.isArray(environment)
    ? environment.map((entry) => /^([^=]*)=?([^]*)/.exec(String(entry))?.slice(1) ?? [])
    : Object.entries(fieldsOf(environment))
  return Object.fromEntries(
    entries.map(([name, value]) => [name, typeof value === 'string' && value !== '' ? value : `\${${name}}`]),
  )
}

function networksOf({ networks }: Fields): string[] {
  const names = Array.isArray(networks) ? networks.map(String) : Object.keys(fieldsOf(networks))
  return names.length === 0 ? ['default'] : names
}
