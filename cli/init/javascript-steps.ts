// The steps from a deployed discovery function to JavaScript services that find each other.
import type { RawConfig } from '../deploy/function-config.ts'
import { shellWord } from '../shared/shell-word.ts'
import type { Step } from '../shared/steps.ts'
import { topologiesOf, topologiesWithRegistry } from './function-config.ts'
import { readApplication } from './project/application.ts'
import type { ProjectFiles } from './project/project-files.ts'
import { section } from './report.ts'

interface ServiceContext {
  readonly directory: string
  readonly tarball: string
  readonly served: RawConfig
  readonly files: ProjectFiles
}

const INSTALL_BY_LOCK_FILE = new Map([
  ['pnpm-lock.yaml', 'pnpm add '],
  ['yarn.lock', 'yarn add rollcall@file:'],
  ['bun.lock', 'bun add '],
  ['bun.lockb', 'bun add '],
])

/** The step after the deployment. `url` describes the variable with the function's URL. */
export function startServicesStep(url: string): Step {
  return [
    'Start the services with these variables. Set them at run time, and with other values in each environment:',
    `  ${url}, ROLLCALL_TOKEN, ROLLCALL_HOST and PORT`,
    'The last two are where the others reach the service, such as 10.0.0.5 and 3000: docs/guides/javascript.md#the-address.',
  ]
}

/** Whether the directory has a package.json, and no BEAM project. */
export function isJavaScriptProject(files: ProjectFiles): boolean {
  return files.names('').includes('package.json') && readApplication(files).language === undefined
}

/** `init --upgrade` deletes the function's old tarball, so the service needs its own copy. */
export function installStep({ directory, tarball, files }: Omit<ServiceContext, 'served'>): Step {
  const [install = 'npm install '] = files.names('').flatMap((name) => INSTALL_BY_LOCK_FILE.get(name) ?? [])
  return section('Install rollcall in your service, and commit the tarball:', [
    `cp ${shellWord(`${directory}/${tarball}`)} .`,
    `${install}./${tarball}`,
  ])
}

/** The edits that join a service to the function's first topology with a registry. */
export function javascriptSteps(context: ServiceContext): { steps: Step[]; remarks: string[] } {
  const { directory, served } = context
  const withRegistry = topologiesWithRegistry(served)
  const [topology = ''] = withRegistry[0] ?? topologiesOf(served)[0] ?? []
  const literal = /^[\w.-]+$/.test(topology) ? `'${topology}'` : JSON.stringify(topology)
  const steps = [
    installStep(context),
    section('In your Dockerfile, if you have one, add this before the line that installs the dependencies:', [
      'COPY rollcall-*.tgz ./',
    ]),
    [
      ...section('In your service, add these lines after it has started to listen:', [
        "import { join } from 'rollcall/client'",
        'const { ROLLCALL_URL: url, ROLLCALL_TOKEN: token, ROLLCALL_HOST: host, PORT: port } = process.env',
        `export const cluster = await join({ url, token, topology: ${literal}, address: { host, port }, live: true })`,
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
  const remarks = [
    withRegistry.length === 0 &&
      `join needs a registry, and this config has none. Delete ${directory}, and run init again with --source registry.`,
    'These steps are for JavaScript, because this directory has a package.json and no BEAM project: docs/guides/javascript.md.',
  ]
  return { steps, remarks: remarks.filter((line) => line !== false) }
}
