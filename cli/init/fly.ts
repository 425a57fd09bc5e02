import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ElixirProject } from './project/project.ts'
import { bootNotes } from './boot-notes.ts'
import { configText } from './config-text.ts'
import { dockerfileFor, type FirstFiles, FOLDER, withArchive } from './first-files.ts'
import type { PackageArchive } from './package-archive.ts'

/** The app that a fly.toml describes. */
export interface FlyApp {
  readonly name: string
  readonly region: string | undefined
}

const GUEST = '/etc/rollcall/rollcall.yaml'

/** Reads fly.toml in a folder. Undefined if there is none, or if it does not name its app. */
export function readFlyApp(folder: string): FlyApp | undefined {
  const file = join(folder, 'fly.toml')
  if (!existsSync(file)) return undefined
  // These keys stand before the first table.
  const [top = ''] = readFileSync(file, 'utf8').split(/^\s*\[/m, 1)
  const find = (key: string) => new RegExp(`^\\uFEFF?\\s*${key}\\s*=\\s*["']([\\w-]+)["']`, 'm').exec(top)?.[1]
  const name = find('app')
  return name === undefined ? undefined : { name, region: find('primary_region') }
}

/** A small app for Fly.io that connects the machines of another one to each other. */
export function flyFiles(
  app: FlyApp | undefined,
  { basename = 'app' }: ElixirProject,
  archive: PackageArchive,
): FirstFiles {
  const { name, region } = app ?? { name: basename.replaceAll('_', '-'), region: undefined }
  const own = `${name}-rollcall`
  const boot = `boot@${own}.internal`
  const from = `Fly's DNS has the machines of ${name}, whose nodes are ${name}@<private address>`
  const first = {
    files: {
      [`${FOLDER}/fly.toml`]: `# Connects the machines of ${name} to each other. They call it over the private network, so it has no service.
# Run one machine: nodes that boot together must call the same one.
app = "${own}"
${region === undefined ? '' : `primary_region = "${region}"\n`}
[processes]
  app = "agent --config ${GUEST}"

[[files]]
  guest_path = "${GUEST}"
  local_path = "rollcall.yaml"

[[vm]]
  size = "shared-cpu-1x"
  memory = "256mb"
`,
      [`${FOLDER}/Dockerfile`]: dockerfileFor(archive),
      [`${FOLDER}/rollcall.yaml`]: configText(
        {
          kind: 'dns',
          options: { query: `${name}.internal`, basename: name },
          from,
        },
        boot,
      ),
    },
    notes: [
      ...(app === undefined
        ? [`No fly.toml here names your app: write its name for ${name}, in fly.toml and rollcall.yaml.`]
        : []),
      `A small app beside ${name} connects its machines to each other.`,
      'The names of its nodes must stay the same during a deployment. Write this into rel/env.sh.eex:',
      '  export RELEASE_NODE="${FLY_APP_NAME}@${FLY_PRIVATE_IP}"',
      ...bootNotes([boot]),
    ],
    next: [
      'COOKIE=$(openssl rand -hex 32)',
      `fly secrets set --stage RELEASE_COOKIE=$COOKIE --app ${name}`,
      'fly deploy',
      `fly apps create ${own}`,
      `fly secrets set RELEASE_COOKIE=$COOKIE --app ${own}`,
      `fly deploy ${FOLDER}`,
    ],
  }
  return withArchive(first, FOLDER, archive)
}
