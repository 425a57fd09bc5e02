// `rollcall init fly`: a separate Fly app that runs the controller, and the commands that give both apps the running cluster's cookie.
import { isPlaceholder, placeholder } from '../../core/config/text/placeholders.ts'
import { listNames } from '../../core/common/excerpt.ts'
import { basenameNotes, requiredBasename, patternNotes, cookieNotes, namingNotes } from './node-notes.ts'
import { bootNotes, CONTROLLER_VARIABLE } from './boot-notes.ts'
import type { Clustering } from './project/clustering.ts'
import { differ, disagreementNotes } from './project/disagreement.ts'
import type { FlyApp } from './project/fly-app.ts'
import { placeholderNotes, section } from './report.ts'
import { choose, rankOf } from './strategies/choose.ts'
import { translate, withoutVariables } from './strategies/translate.ts'
import { type ReleaseSettings, readRelease } from './project/release.ts'
import { isOwnAddress } from './project/setting-values.ts'
import { configText } from './config-text.ts'
import { dnsLabel, findExistingName, keptNameNote } from './deployment-name.ts'
import { type ControllerContext, dockerfileFor, type ProjectInitOutput, DIRECTORY, withArchive } from './output.ts'
import { usesKubernetes } from './kubernetes.ts'

// fly launch gives each build its own basename. Without this line, a few builds of one machine each would look like
// nodes that were split by mistake.
const GROUP_BY = '    groupBy: basename # each build forms its own cluster\n'

/** Generates the controller app for the Fly app `app`. */
export function flyFiles(
  app: FlyApp | undefined,
  { files, project, flag, archive }: ControllerContext,
): ProjectInitOutput {
  const { clusterings } = project
  const release = readRelease(files, project, { settings: app && [app.settings] })
  const known = flag ?? app?.name
  const name = known ?? dnsLabel(project.name ?? 'app')
  const region = app?.region
  const existing = flag === undefined ? findExistingName(files, 'fly') : undefined
  const own = existing?.name ?? `${name}-rollcall`
  const boot = `boot@${own}.internal`
  // The nodes derive the controller's name from their app's. A kept name that does not fit needs its own variable.
  const isDerived = own === `${name}-rollcall`
  const called = isDerived ? '${FLY_APP_NAME}-rollcall' : `\${${CONTROLLER_VARIABLE}}`
  const used = choose(
    clusterings.filter(
      (each) => rankOf(each) === 'translatable' && !usesKubernetes(each) && translate(each)?.source.kind === 'dns',
    ),
  )
  const translation = used && translate(used)
  const env = {
    ...app?.env,
    // If another file has a different query, the one in fly.toml may have no effect.
    ...(release.compared.query.warnings.length > 0 && { DNS_CLUSTER_QUERY: '' }),
    ...(known !== undefined && { FLY_APP_NAME: name }),
  }
  const { query, ...options } =
    translation === undefined ? ({} as Record<string, unknown>) : withoutVariables(translation.source, env).options
  const isLiteral = query !== undefined && !isPlaceholder(query)
  // The query of the project's main app would make this controller connect the nodes of that environment.
  const isForOtherApp =
    flag !== undefined &&
    !listsApp(query, flag) &&
    [app, ...(app?.others ?? [])].some((each) => each?.name !== undefined && listsApp(query, each.name))
  const machines =
    known === undefined ? placeholder('the name of your Fly app, followed by .internal') : `${name}.internal`
  const source = {
    kind: 'dns',
    options: {
      query: isLiteral && !isForOtherApp ? query : machines,
      basename: requiredBasename([release.node], clusterings),
      ...options,
    },
  }
  // A source with a basename makes one cluster, which groups would split.
  const groupBy = source.options.basename === undefined ? GROUP_BY : ''
  const cookie = cookieSteps(name, project.release ?? 'app', release)
  const first = {
    files: {
      [`${DIRECTORY}/fly.toml`]: `# Connects the machines of ${name} to each other. They call it over the private network, so it has no service.
# Run one machine: nodes that boot together must call the same one.
app = "${own}"
${region === undefined ? '' : `primary_region = "${region}"\n`}
# By default Fly gives up after 10 restarts.
[[restart]]
  policy = "always"

[[vm]]
  size = "shared-cpu-1x"
  memory = "256mb"
`,
      [`${DIRECTORY}/Dockerfile`]: dockerfileFor(archive, { hasConfig: true }),
      [`${DIRECTORY}/rollcall.yaml`]: configText(source, `Fly's DNS lists the machines of ${name}`, boot) + groupBy,
    },
    notes: [
      ...(known === undefined
        ? [
            `No app name found in fly.toml, so these files assume ${name}. Delete them and run init again with --app <name>.`,
          ]
        : []),
      ...(existing === undefined ? [] : [keptNameNote(existing)]),
      `A small controller app connects the machines of ${name} to each other. Both apps must be in one Fly organization.`,
      ...placeholderNotes(source),
      ...section('Check:', [
        ...(used !== undefined && !isLiteral
          ? [`The query of ${used.strategy} is not a literal, so the source lists all machines of ${name}.`]
          : []),
        ...(isForOtherApp
          ? [`The project's DNS query is for another app, so the source lists ${machines} instead.`]
          : []),
        ...(flag === undefined ? queryNotes(query, used, app) : []),
        ...patternNotes(source.options.basename),
        ...(translation?.warnings ?? []),
        ...basenameNotes(used, release),
        ...cookieNotes(release),
        ...release.warnings,
      ]),
      ...nameNotes(project.release ?? 'app', release),
      ...cookie.notes,
      ...bootNotes([`boot@${called}.internal`], release),
      ...environmentNotes(app, name),
    ],
    // Each command names its app, because FLY_APP overrides fly.toml. With an empty cookie each of them fails, also if they are pasted together.
    next: [
      ...cookie.commands,
      `test "\${COOKIE:?is empty}" && fly apps create ${own}`,
      `${stageCookie(own)} && fly deploy ${DIRECTORY} --app ${own} --ha=false`,
      // A secret belongs to one app, whereas several apps can be deployed from one fly.toml.
      `${stageCookie(name, isDerived ? [] : [`${CONTROLLER_VARIABLE}=${own}`])} && fly deploy --app ${name}${(app?.file ?? 'fly.toml') === 'fly.toml' ? '' : ` --config ${app?.file}`}`,
    ],
  }
  return { ...withArchive(first, DIRECTORY, archive), used }
}

function stageCookie(app: string, more: readonly string[] = []): string {
  const secrets = ['RELEASE_COOKIE="${COOKIE:?is empty}"', ...more]
  return `fly secrets set --stage ${secrets.join(' ')} --app ${app}`
}

/** Whether a query, or one in a list, asks Fly's DNS for machines of this app. */
function listsApp(query: unknown, app: string): boolean {
  return [query].flat().some((each) => `.${String(each)}.`.includes(`.${app}.internal.`))
}

/** Warns if the strategy's query asks for another Fly app than the one in fly.toml. */
function queryNotes(query: unknown, used: Clustering | undefined, app: FlyApp | undefined): string[] {
  if (used === undefined || app?.name === undefined || listsApp(query, app.name)) return []
  const claims = [
    { file: app.file, value: app.name },
    { file: used.file, value: /\.internal\.?$/.test(String(query)) ? String(query) : undefined },
  ]
  return disagreementNotes("Fly app's name", claims, `Check the query in ${DIRECTORY}/rollcall.yaml.`)
}

/** Names the project's other apps, which this controller does not connect. */
function environmentNotes(app: FlyApp | undefined, name: string): string[] {
  if (app === undefined || app.others.length === 0) return []
  const apps = [app, ...app.others].map((each) => `${each.name ?? 'no name'} in ${each.file}`)
  return [
    `The project has several Fly apps: ${listNames(apps)}. These files are only for ${name}.`,
    'Each environment needs its own controller: docs/guides/fly.md#a-second-environment.',
  ]
}

/** How to get the cookie of the running nodes. Only a Mix release has a known path and command for that. */
function cookieSteps(
  app: string,
  mixRelease: string,
  { startedBy }: ReleaseSettings,
): { notes: string[]; commands: string[] } {
  const fresh =
    'Only if no node with a name is running yet, use COOKIE=$(openssl rand -hex 32) instead: a new cookie splits a running cluster.'
  if (startedBy !== 'mix') {
    return {
      notes: ['Before the commands below, set the shell variable COOKIE to the cookie of the running nodes.', fresh],
      commands: [],
    }
  }
  return {
    notes: [
      'The cookie must be the same in all builds, but each build makes a new one unless RELEASE_COOKIE is set.',
      `The commands below pin the cookie of the running nodes. They expect the release at /app/bin/${mixRelease}.`,
      fresh,
    ],
    // `fly ssh console` prints lines of its own, so the cookie is marked.
    commands: [
      `COOKIE=$(fly ssh console --app ${app} -C "/app/bin/${mixRelease} rpc 'IO.puts(~s(cookie=#{Node.get_cookie()}))'" | sed -n 's/^cookie=//p')`,
    ],
  }
}

/** Machines reach each other only over IPv6, and have no host names that the others can resolve by default. */
function nameNotes(basename: string, release: ReleaseSettings): string[] {
  const host = release.host ?? ''
  const isReachable = release.names === 'long' && (isOwnAddress(host) || host.endsWith('.internal'))
  const isDisputed = release.isNameDisputed || differ(release.compared.protocol.claims)
  if (isReachable && release.isIPv6 && !isDisputed) return []
  const problem = 'The nodes need IPv6 and long names with their private address, and init could not confirm both.'
  const wanted = { kind: 'name', node: `${basename}@\${FLY_PRIVATE_IP}`, flags: ['-proto_dist inet6_tcp'] } as const
  return [problem, ...namingNotes(wanted, release)]
}
