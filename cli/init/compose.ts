// `rollcall init compose`: the controller's image, and a Compose file that the project's own one includes. The user's file is never
// changed, so `init` can only warn about the settings in it that keep the nodes from forming a cluster.
import { posix } from 'node:path'
import { placeholder } from '../../core/config/text/placeholders.ts'
import { listNames } from '../../core/common/excerpt.ts'
import { fieldsOf } from '../../core/common/json.ts'
import { shellWord } from '../shared/shell-word.ts'
import { patternNotes, namingNotes, cookieNotes } from './node-notes.ts'
import { bootNotes, CONTROLLER_VARIABLE } from './boot-notes.ts'
import { configText, toFlowYaml } from './config-text.ts'
import { findExistingName, isCustomName, keptNameNote, nameDeployment } from './deployment-name.ts'
import { type ControllerContext, DIRECTORY, dockerfileFor, type InitOutput, withArchive } from './output.ts'
import type { ComposeFile, ComposeService } from './project/compose-file.ts'
import { differ, disagreementNotes, NAME_MODE } from './project/disagreement.ts'
import { readRelease } from './project/release.ts'
import { isOwnAddress } from './project/setting-values.ts'
import { at, stringsOf } from './project/yaml.ts'
import { placeholderNotes, section } from './report.ts'

const HEALTH = '127.0.0.1:8788'
const AGENT = `agent:
  listen: ${HEALTH} # for the health check
  state: /var/lib/rollcall/state.json # on the volume, so the node list survives a new container
`

/** Generates the controller for the services that run the app, in the first of these files that has any. */
export function composeFiles(all: readonly ComposeFile[], context: ControllerContext): InitOutput {
  const { files, project, flag, archive } = context
  const compose = all.find(({ services }) => services.length > 0) ?? all[0]
  const found = compose?.services ?? []
  const services = found.length > 0 ? found : [unknownService(context)]
  const [{ name: firstService, release } = unknownService(context)] = services
  const existing = findExistingName(files, 'compose')
  const app = project.name ?? found[0]?.name
  const { name } = nameDeployment({ flag, existing, app })
  // A node with a short name can call only a host without a dot, and one with a long name only a host with a dot.
  const isLong = release.names === 'long'
  const alias = `${name}.internal`
  const boot = `boot@${isLong ? alias : name}`
  const source = { kind: 'dns', options: sourceOptions(found, release.isIPv6) }
  const networks = networksFor(services, compose)
  const globalNetworks = networks.filter((network) => isGlobal(network, compose))
  const needsVariable = globalNetworks.length > 0 || isCustomName(name, app)
  const called = needsVariable ? `\${${CONTROLLER_VARIABLE}}` : name
  const cookie = cookieOf(services)
  const file = compose?.file ?? 'compose.yaml'
  const envFile = posix.join(posix.dirname(file), '.env')
  const fileFlags = (compose?.commandFiles ?? []).map((each) => `-f ${shellWord(each)}`)
  const command = ['docker compose', ...fileFlags].join(' ')
  const modeNotes = otherModeNotes(all, { file, isLong })
  const isDisputed = release.isNameDisputed || modeNotes.length > 0
  const expects = isDisputed ? 'Because the project disagrees, init only assumes' : 'init expects'
  const first = {
    files: {
      [`${DIRECTORY}/compose.yaml`]: composeText({ name, alias, networks, cookie: cookie.variable }),
      [`${DIRECTORY}/Dockerfile`]: dockerfileFor(archive, { hasConfig: true }),
      [`${DIRECTORY}/rollcall.yaml`]: configText(source, "Docker's DNS lists the running containers", boot) + AGENT,
    },
    notes: [
      found.length === 0
        ? `No Compose service that runs the app was found. Below, ${firstService} stands for its name.`
        : `A controller connects the containers of ${found.map((each) => each.name).join(', ')} in ${file}.`,
      ...(existing?.name === name ? [keptNameNote(existing)] : []),
      ...placeholderNotes(source),
      ...section('Check:', [
        ...new Set([
          ...(compose === undefined ? [] : fileWarnings(compose, all)),
          ...modeNotes,
          ...disagreementNotes(
            'cookie',
            found.flatMap((each) => each.release.compared.cookie.claims),
          ),
          ...globalNetworks.map(
            (network) =>
              `Other Compose projects can use the network ${network}. If another environment does, its nodes can join this cluster: docs/guides/containers.md#a-second-environment.`,
          ),
          ...services.flatMap((each) => serviceWarnings(each, { isAlone: services.length === 1, isLong })),
          ...(cookie.isChosen ? [`${cookie.variable} in ${envFile} must be the cookie that the nodes have.`] : []),
          ...patternNotes(source.options.basename),
        ]),
      ]),
      // A Mix release has a default name.
      ...(release.node === undefined && release.startedBy !== 'mix'
        ? [
            'init found no node name, and only a node with a name can be connected.',
            ...namingNotes({ kind: 'sname', node: project.release ?? 'app' }, release),
          ]
        : []),
      isLong
        ? `${expects} long node names, so the boot name is ${boot}. For short names, change it to boot@${name}.`
        : `${expects} short node names, so the boot name is ${boot}. For long names, change it to boot@${alias}.`,
      `Merge these lines into ${file}${fileFlags.length > 0 ? '' : `, or into ${file.replace('.', '.override.')}`}:`,
      ...includeLines(services, { name, file, cookie: cookie.variable, needsVariable }).map((line) => `  ${line}`),
      ...bootNotes([`boot@${called}${isLong ? '.internal' : ''}`], release),
      `Keep ${envFile} out of git. Add it, ${DIRECTORY} and node_modules to the app's .dockerignore.`,
      'The last command below succeeds a few seconds after the nodes have started.',
    ],
    next: [
      ...(cookie.isChosen
        ? []
        : [
            `grep -qs '^${cookie.variable}=' ${shellWord(envFile)} || printf '\\n${cookie.variable}=%s\\n' "$(openssl rand -hex 32)" >> ${shellWord(envFile)}`,
          ]),
      `${command} up --detach --build`,
      `${command} exec ${name} rollcall status`,
    ],
  }
  return withArchive(first, DIRECTORY, archive)
}

function unknownService({ files, project }: ControllerContext): ComposeService {
  return { name: 'app', fields: {}, variables: {}, networks: ['default'], release: readRelease(files, project) }
}

/** Without its final dot, a name is also tried in the host's search domains while its service has no container, and could match a foreign host. */
function sourceOptions(services: readonly ComposeService[], isIPv6: boolean) {
  const names = services.map(({ name, fields }) =>
    'network_mode' in fields ? placeholder(`a DNS name that lists the containers of ${name}`) : `${name}.`,
  )
  const basenames = new Set(
    services.map(({ release, variables }) => release.node?.replace(/@.*/, '') ?? variables['RELEASE_NAME']),
  )
  const isVaried = basenames.size > 1 || [...basenames].some((each) => /[$`]/.test(each ?? ''))
  return {
    query: names.length > 1 ? names : (names[0] ?? placeholder('the Compose service that runs the app')),
    basename: isVaried ? '*' : undefined,
    types: isIPv6 ? ['AAAA'] : undefined,
  }
}

/** One network that all services share, if there is one. A global one, such as a proxy's, comes last. */
function networksFor(services: readonly ComposeService[], compose: ComposeFile | undefined): string[] {
  const all = [...new Set(services.flatMap(({ networks }) => networks))]
  const shared = all.filter((network) => services.every(({ networks }) => networks.includes(network)))
  const best = shared.find((network) => !isGlobal(network, compose)) ?? shared[0]
  return best === undefined ? all : [best]
}

/** Whether a network's name lacks the project's prefix. Docker's DNS then lists the services of all projects on it. */
function isGlobal(network: string, compose: ComposeFile | undefined): boolean {
  const { external = 'false', name } = fieldsOf(compose?.networks[network])
  return external !== 'false' || (typeof name === 'string' && !name.includes('COMPOSE_PROJECT_NAME'))
}

/** The variable that the controller's cookie comes from, and whether the project has already given its nodes a value that it must have. */
function cookieOf(services: readonly ComposeService[]): { variable: string; isChosen: boolean } {
  const values = services.flatMap(({ variables }) => variables['RELEASE_COOKIE'] ?? [])
  const variables = new Set(values.map((value) => /^\$\{?(\w+)(:?\?[^}]*)?\}?$/.exec(value)?.[1]))
  const withDefault = /^\$\{(\w+):?-[^}]*\}$/.exec(values[0] ?? '')?.[1]
  const [variable = withDefault ?? 'RELEASE_COOKIE'] = variables
  const hasOwn = services.some(({ release, fields }) => release.cookieFiles.length > 0 || 'env_file' in fields)
  return { variable, isChosen: hasOwn || variables.has(undefined) || variables.size > 1 }
}

function composeText(controller: { name: string; alias: string; networks: string[]; cookie: string }): string {
  const { name, alias, networks, cookie } = controller
  return `# The rollcall controller. Include this file in the project's Compose file. Run one container: nodes that boot together must call the same one.
services:
  ${name}:
    build: .
    # The controller's node name contains its host name, and Erlang never frees a node name.
    hostname: ${name}
    restart: unless-stopped
    environment:
      RELEASE_COOKIE: \${${cookie}:?set it to the cookie of the nodes, for example in .env}
    networks:
      # Nodes with long names can call only a host with a dot.
${networks.map((network) => `      ${toFlowYaml(network)}: { aliases: [${alias}] }`).join('\n')}
    volumes:
      - ${name}:/var/lib/rollcall
    # docker compose up waits for this check, so it must not depend on the cluster, as /readyz does.
    # -Y off ignores a proxy.
    healthcheck:
      test: [CMD, wget, -q, -Y, "off", -O, /dev/null, "http://${HEALTH}/healthz"]
      interval: 5s
      start_period: 30s
volumes:
  ${name}:
`
}

/** What the project's own file needs. With `required: false`, a broken controller does not keep the app from starting. */
function includeLines(
  services: readonly ComposeService[],
  own: { name: string; file: string; cookie: string; needsVariable: boolean },
): string[] {
  return [
    'include:',
    `  - ${posix.relative(posix.dirname(own.file), `${DIRECTORY}/compose.yaml`)}`,
    'services:',
    ...services.flatMap(({ name, variables, release }) => [
      `  ${name}:`,
      ...section('environment:', [
        ...('RELEASE_COOKIE' in variables || (release.cookieFiles.length > 0 && !release.readsCookie)
          ? []
          : [`RELEASE_COOKIE: \${${own.cookie}}`]),
        ...(own.needsVariable ? [`${CONTROLLER_VARIABLE}: ${own.name}`] : []),
      ]).map((line) => `    ${line}`),
      '    depends_on:',
      `      ${own.name}: { condition: service_healthy, required: false }`,
    ]),
  ]
}

/** Warns if another Compose file, which may be merged with the used one, gives the nodes the other kind of name. */
function otherModeNotes(all: readonly ComposeFile[], used: { file: string; isLong: boolean }): string[] {
  const others = all
    .filter(({ file }) => file !== used.file)
    .map(({ file, services }) => ({ file, value: services[0]?.release.names }))
  const claims = [{ file: used.file, value: used.isLong ? 'long' : 'short' }, ...others]
  return disagreementNotes(NAME_MODE, claims)
}

/** The warnings about the file that `init` used, among `all` that it found. */
function fileWarnings({ file, text, services, networks }: ComposeFile, all: readonly ComposeFile[]): string[] {
  const others = all.filter(
    (other) =>
      other.file !== file && (other.services.length > 0 || services.some(({ name }) => other.names.includes(name))),
  )
  const isSwarm =
    Object.values(networks).some((network) => at(network, 'driver') === 'overlay') ||
    services.some(({ fields }) => ['placement', 'endpoint_mode'].some((key) => key in fieldsOf(fields['deploy']))) ||
    services.some(({ name }) => text.includes(`tasks.${name}`))
  const [first] = services
  const isolated = services.find((each) => !each.networks.some((network) => first?.networks.includes(network)))
  return [
    ...(isolated === undefined
      ? []
      : [
          `${first?.name} and ${isolated.name} share no network, so their nodes cannot connect. Keep only the services of one cluster in the query.`,
        ]),
    ...(services.length === 0 || services.some(({ fields }) => 'build' in fields)
      ? []
      : [`${file} does not build the app. After you change the release's files, build its image yourself.`]),
    ...(others.length === 0
      ? []
      : [
          `The app is also in ${listNames(others.map((other) => other.file))}, but init has used only ${file}. To choose a file, set COMPOSE_FILE.`,
        ]),
    ...(isSwarm ? [`${file} looks like a Swarm stack, which needs changes: examples/container-platforms.md.`] : []),
  ]
}

/** The warnings about a service. If it `isAlone`, the cluster consists of its replicas. `isLong` is the kind of name that `init` expects. */
function serviceWarnings(service: ComposeService, cluster: { isAlone: boolean; isLong: boolean }): string[] {
  const { name, fields, networks, release } = service
  const isLong = release.names === 'long'
  const { host } = release
  const isAtAddress = isOwnAddress(host ?? '')
  // A name that is only a variable can have a host too.
  const isOwnHost =
    host === undefined ? !/^\$[({]?\w+[)}]?$/.test(release.node ?? '') : /^(\$[({]?|`)hostname\W*$/i.test(host)
  const fixedHost = isOwnHost ? fields['hostname'] : /^[\w.-]+$/.exec(host ?? '')?.[0]
  const hasHostPort = stringsOf(fields['ports']).some((port) => /(^|:)\d+:\d+(\/\w+)?$/.test(port))
  const conditions: (readonly [boolean, string])[] = [
    ['extends' in fields, `${name} extends a service whose settings init has not read.`],
    [
      'network_mode' in fields,
      `${name} has a network_mode, so Docker's DNS lists neither it nor the controller. On the host's network, run the controller there too, with a static source.`,
    ],
    [
      cluster.isAlone && ('container_name' in fields || hasHostPort),
      `${name} can have only one container while it has a container_name or a fixed host port.`,
    ],
    [
      release.isIPv6,
      differ(release.compared.protocol.claims)
        ? 'The source assumes IPv6, for which the network needs enable_ipv6: true. For IPv4, remove its types.'
        : 'The nodes use IPv6, so their network needs enable_ipv6: true.',
    ],
  ]
  const aboutNames: typeof conditions = [
    [isLong !== cluster.isLong, 'Some services have long node names and others short ones. They cannot connect.'],
    [
      cluster.isAlone && fixedHost !== undefined,
      `All replicas of ${name} would have the same node name. Name each after its address, or use a short name without a host and remove the service's hostname.`,
    ],
    [
      isLong && isOwnHost && !('hostname' in fields),
      `${name} has long node names, but a container's host name has no dot. Use short names, or name each node after its address.`,
    ],
    [
      fixedHost === undefined ? !isAtAddress && !isOwnHost : fixedHost !== name,
      "The host in each node's name must resolve to its container, in all the other containers.",
    ],
    [
      isAtAddress && networks.length > 1,
      `${name} is on several networks. The address in its node name must be on the controller's network.`,
    ],
  ]
  const known = release.isNameDisputed ? conditions : [...conditions, ...aboutNames]
  return [
    ...known.filter(([applies]) => applies).map(([, warning]) => warning),
    ...cookieNotes(release),
    ...release.warnings,
  ]
}
