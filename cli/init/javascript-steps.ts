// The steps from a deployed discovery function to JavaScript services that find each other.
import { fieldsOf } from '../../core/common/json.ts'
import type { RawConfig } from '../deploy/function-config.ts'
import { parseJsonc } from '../project/function-project.ts'
import { shellWord } from '../terminal/shell-word.ts'
import type { Step } from '../terminal/steps.ts'
import { hasPort, sourcesOf, topologiesOf } from './function-config.ts'
import { readApplication } from './project/application.ts'
import type { ProjectFiles } from './project/project-files.ts'
import { section } from './report.ts'

interface ServiceContext {
  readonly directory: string
  readonly tarball: string
  readonly files: ProjectFiles
  /** The name and the options of the services' topology. */
  readonly topology: readonly [string, RawConfig]
  /** Describes the variable with the function's URL. */
  readonly url: string
}

/** The end of each refusal in a JavaScript project. */
export const FOR_ERLANG = "For Erlang nodes, run init in their project's directory, or in an empty one."

const CODE = /^src$|\.[cm]?[jt]sx?$/
const INSTALL_BY_LOCK_FILE = new Map([
  ['pnpm-lock.yaml', 'pnpm add '],
  ['yarn.lock', 'yarn add rollcall@file:'],
  ['bun.lock', 'bun add '],
  ['bun.lockb', 'bun add '],
])

/** Whether the directory has a package.json, and no BEAM project. */
export function isJavaScriptProject(files: ProjectFiles): boolean {
  return files.names('').includes('package.json') && readApplication(files).language === undefined
}

/**
 * As {@link isJavaScriptProject}, but not for a directory that only holds the command, as in docs/guides/install.md.
 */
export function isServiceProject(files: ProjectFiles): boolean {
  if (!isJavaScriptProject(files)) return false
  const { dependencies, devDependencies } = manifestOf(files)
  const packages = Object.keys({ ...fieldsOf(dependencies), ...fieldsOf(devDependencies) })
  return files.names('').some((name) => CODE.test(name)) || packages.join() !== 'rollcall'
}

/** The name in the package.json of a JavaScript service. */
export function serviceName(files: ProjectFiles): string | undefined {
  const { name } = isServiceProject(files) ? manifestOf(files) : {}
  return typeof name === 'string' ? name : undefined
}

function manifestOf(files: ProjectFiles): Record<string, unknown> {
  return fieldsOf(parseJsonc(files.read('package.json')[0]?.text ?? ''))
}

/**
 * The first topology whose members all have an address. Undefined if the steps are for Erlang nodes. A registry suits
 * both, so the project decides.
 */
export function findServiceTopology(raw: RawConfig, files: ProjectFiles): ServiceContext['topology'] | undefined {
  const all = topologiesOf(raw)
  if (!isJavaScriptProject(files)) return all.slice(0, 1).find(([, topology]) => sourcesOf(topology).some(hasPort))
  return all.find(([, topology]) => {
    const sources = sourcesOf(topology).filter((source) => Object.keys(source).some((kind) => kind !== 'none'))
    return sources.length > 0 && sources.every((source) => 'registry' in source || hasPort(source))
  })
}

/** `init --upgrade` deletes the function's old tarball, so the service needs its own copy. */
export function installStep({ directory, tarball, files }: Omit<ServiceContext, 'topology' | 'url'>): Step {
  const [install = 'npm install '] = files.names('').flatMap((name) => INSTALL_BY_LOCK_FILE.get(name) ?? [])
  return section('Install rollcall in your service, and commit the tarball:', [
    `cp ${shellWord(`${directory}/${tarball}`)} .`,
    `${install}./${tarball}`,
  ])
}

/** The edits with which services join a topology, or a caller reads it, and the step that starts them. */
export function javascriptSteps(context: ServiceContext): { steps: Step[]; start: Step; remarks: string[] } {
  const [name, topology] = context.topology
  const literal = /^[\w.-]+$/.test(name) ? `'${name}'` : JSON.stringify(name)
  const isListed = sourcesOf(topology).some(hasPort)
  const hasRegistry = sourcesOf(topology).some((source) => 'registry' in source)
  const steps = [
    installStep(context),
    section('In your Dockerfile, if you have one, add this before the line that installs the dependencies:', [
      'COPY rollcall-*.tgz ./',
    ]),
    ...(isListed ? [readStep(literal)] : []),
    ...(hasRegistry ? joinSteps(literal) : []),
  ]
  const cause = isListed ? 'a source has port' : 'this directory has a package.json and no BEAM project'
  return {
    steps,
    start: hasRegistry ? startServicesStep(context.url) : startCallerStep(context.url),
    remarks: [`These steps are for JavaScript, because ${cause}: docs/guides/javascript.md.`],
  }
}

function readStep(topology: string): Step {
  return [
    ...section('In the program that calls the services, add these lines:', [
      "import { createClient } from 'rollcall/client'",
      'const { ROLLCALL_URL: url, ROLLCALL_TOKEN: token } = process.env',
      `const client = createClient({ url, token, topology: ${topology} })`,
      '// Keep the client, and call this for each request.',
      'const { peers, error } = await client.peers()',
    ]),
    'The services that the source lists need not join: docs/reference/sources.md#services.',
  ]
}

function joinSteps(topology: string): Step[] {
  return [
    [
      ...section('In your service, add these lines after it has started to listen:', [
        "import { join } from 'rollcall/client'",
        'const { ROLLCALL_URL: url, ROLLCALL_TOKEN: token, ROLLCALL_HOST: host, PORT: port } = process.env',
        `export const cluster = await join({ url, token, topology: ${topology}, address: { host, port }, live: true })`,
        'async function stop() {',
        '  await cluster.drain()',
        '  // Close your server here, so that its running requests can finish.',
        '  process.exit()',
        '}',
        "process.once('SIGTERM', stop).once('SIGINT', stop)",
      ]),
      'They need an ES module, so name the file .mjs. In CommonJS, use require, and call join in an async function.',
      'cluster.peers lists the other services. If you already have a shutdown handler, start it with the drain instead.',
    ],
    section('A drain can take 18 s, so give the service 30 s to stop:', [
      'Docker: --stop-timeout 30, or stop_grace_period: 30s in Compose',
      'Kubernetes: terminationGracePeriodSeconds: 30, which is the default',
      'PM2: --kill-timeout 30000',
    ]),
  ]
}

function startServicesStep(url: string): Step {
  return [
    'Start the services with these variables. Set them at run time, and with other values in each environment:',
    `  ${url}, ROLLCALL_TOKEN, ROLLCALL_HOST and PORT`,
    'The last two are where the others reach the service, such as 10.0.0.5 and 3000: docs/guides/javascript.md#the-address.',
  ]
}

function startCallerStep(url: string): Step {
  return section(
    'Start the caller with these variables. Set them at run time, and with other values in each environment:',
    [`${url} and ROLLCALL_TOKEN, for which a read-only token is enough`],
  )
}
