// What the settings of a project say about its nodes. Nothing is run, so it cannot tell which branch of a script applies.
import { type ComparedSettings, compareSettings, usesIPv6 } from './compare-settings.ts'
import { differ } from './disagreement.ts'
import type { BeamProject } from './project.ts'
import type { ProjectFile, ProjectFiles } from './project-files.ts'
import { isOwnAddress, nameFlagsIn, valueOf } from './setting-values.ts'
import { buildsWithoutRel, hasOldOtp, imageSettings, scriptSettings } from './settings.ts'

/** How the nodes of a deployment start. */
export interface ReleaseSettings {
  /** `mix` for a Mix release, `relx` for a rebar3 release, and `command` for a program that reads no vm.args, such as `iex` or a Gleam shipment. */
  readonly startedBy: 'mix' | 'relx' | 'command' | undefined
  /** The value of RELEASE_NODE, `-name` or `-sname`, with its variables as they are written. */
  readonly node: string | undefined
  /** The part of that after the `@`, if it has one. */
  readonly host: string | undefined
  /** Undefined if nothing says which kind of name the nodes have. */
  readonly names: 'long' | 'short' | undefined
  /** Whether the files disagree about the host or the kind of name. Then the fields above are only a guess. */
  readonly isNameDisputed: boolean
  readonly isIPv6: boolean
  /** What each file says about the settings that several can have. */
  readonly compared: ComparedSettings
  /** The files that set the cookie to something other than RELEASE_COOKIE. */
  readonly cookieFiles: readonly string[]
  /** Whether a flag passes RELEASE_COOKIE on. Only a Mix release needs none. */
  readonly readsCookie: boolean
  /** The files with `sync_nodes_*` settings of the kernel. */
  readonly syncNodes: readonly ProjectFile[]
  /** Settings that the generated config does not cover, each with what to do. */
  readonly warnings: readonly string[]
}

/** What a platform adds to the settings of the project. */
interface ContainerSetup {
  /** Its variables and commands, from {@link containerSettings}. */
  readonly settings?: readonly ProjectFile[] | undefined
  /** Its RELEASE_COOKIE, if `settings` omits that because the caller passes it on. It is only compared. */
  readonly cookie?: readonly ProjectFile[]
  /** @default the project's Dockerfiles for production */
  readonly dockerfiles?: readonly ProjectFile[] | undefined
}

const UNUSUAL: readonly (readonly [RegExp, string])[] = [
  [
    /\bstart_epmd[ ,]+false|\b(epmd_module|erl_epmd_port|erl_epmd_node_listen_port|ERL_DIST_PORT)\b|-no_epmd\b/,
    'can start nodes without the usual epmd. If they do not register with epmd, set distribution.beam.port to their port.',
  ],
  [
    /\bERL_EPMD_PORT=(?!4369\b)|-epmd_port (?!4369\b)/,
    'changes the port of epmd. Give rollcall the same ERL_EPMD_PORT. With boot, it listens on that port and the next.',
  ],
  [
    /\bERL_EPMD_ADDRESS=(?!0\.0\.0\.0\b)|\binet_dist_use_interface\b(?![ ,]*\{ ?0, ?0, ?0, ?0\b)/,
    'limits the addresses on which a node or its epmd listens. rollcall and the other nodes must reach both.',
  ],
  [
    /-proto_dist inet6?_tls/,
    'can turn on TLS for the distribution. If it does, set distribution.beam.tls: docs/guides/tls.md.',
  ],
  [
    /-proto_dist (?!inet6?_(tcp|tls)\b)/,
    'sets -proto_dist to a value that init does not know. rollcall connects over TCP, or over TLS with distribution.beam.tls.',
  ],
  [
    /\bRELEASE_DISTRIBUTION=(\$\{\w+:?[-=])?none\b|\bdist_listen[ ,]+false/,
    'can turn off the distribution. Such a node cannot be connected.',
  ],
  [/(^| |=)--?hidden\b/m, 'can start hidden nodes. They are not in nodes(), so they form no cluster.'],
  [
    /\bdist_auto_connect[ ,]+(never|once)\b/,
    'restricts dist_auto_connect, which can keep a node from calling the controller at boot.',
  ],
  [/\bconnect_all[ ,]+false/, 'sets connect_all to false. A controller still connects every pair of nodes.'],
  [
    /\b(RELEASE_VM_ARGS|VMARGS_PATH)=|-args_file /,
    'names another file with flags, which init has not read. Compare it with docs/guides/controller.md.',
  ],
  [
    /(\$\(|`) ?hostname -[iI] ?[)`]/,
    'uses hostname -i, which prints two addresses on a dual-stack host. See docs/guides/node-names.md.',
  ],
]
const OWN_COOKIE = /(\bRELEASE_COOKIE=|-setcookie |--cookie )(?!\$[({]?RELEASE_COOKIE\b)|\bcookie: /
const PASSED_COOKIE = /(-setcookie|--cookie) \$[({]?RELEASE_COOKIE\b/
const WITHOUT_RELEASE = /\bmix (phx\.server|run)\b|-S mix\b|\brebar3 shell\b|(^| )erl -/m
// The lines that `init` prints for the boot call have a `case` too, which only sets flags.
const CONDITION =
  /^ ?(if|case) (?!\$RELEASE_COMMAND in start\* \| daemon\*\)\n ?export ERL_FLAGS=)|(&&|\|\|) (export )?RELEASE_/m
// sys.config can hold any string, and mix.exs is searched only for its cookie.
const NAMES_NO_NODE = /\.config(\.src)?$|\.exs$/

/** Reads the settings in the order in which they override each other: the image, the platform, the scripts, and the release's own files. */
export function readRelease(files: ProjectFiles, project: BeamProject, setup: ContainerSetup = {}): ReleaseSettings {
  const dockerfiles = setup.dockerfiles ?? project.dockerfiles
  const images = dockerfiles.map(imageSettings)
  const platform = setup.settings ?? []
  const scripts = scriptSettings(files, [...images, ...platform])
  const launch = [...images, ...platform, ...scripts]
  const all = [...launch, ...project.settings]
  const filesWith = (pattern: RegExp): string[] => [
    ...new Set(all.filter(({ text }) => pattern.test(text)).map(({ file }) => file)),
  ]
  const naming = all.filter(({ file }) => !NAMES_NO_NODE.test(file))
  const startedBy = starterOf(project, launch)
  const flags = naming.flatMap(nameFlagsIn)
  // If a script has several names, a fixed one is rarely that of the replicas.
  const flag = flags.findLast((each) => each.node.includes('$')) ?? flags.at(-1)
  const readsNameVariables = startedBy === 'mix' || startedBy === undefined
  const variable = (name: string) => (readsNameVariables ? valueOf(name, naming) : undefined)
  const written = variable('RELEASE_NODE') ?? flag?.node
  const node = written && resolved(written, naming)
  const host = /@(.*)/.exec(node ?? '')?.[1]
  const isConditional = (each: ProjectFile) =>
    CONDITION.test(each.text) && (/\bRELEASE_(NODE|DISTRIBUTION)=/.test(each.text) || nameFlagsIn(each).length > 1)
  const withoutRel = dockerfiles.filter(buildsWithoutRel)
  const compared = compareSettings({
    container: [images, ...[...platform, ...(setup.cookie ?? [])].map((each) => [each])],
    startup: [scripts, ...releaseLayers(project.settings)],
    isUncertain: (each) =>
      CONDITION.test(each.text) ||
      (project.settings.includes(each) && (startedBy === 'command' || withoutRel.length > 0)),
    readsNameVariables,
  })
  const isNameDisputed = differ(compared.host.claims) || differ(compared.mode.claims)
  return {
    startedBy,
    node,
    host,
    names: kindOf(variable('RELEASE_DISTRIBUTION') ?? flag?.kind, host),
    isNameDisputed,
    compared,
    isIPv6: usesIPv6(compared.protocol.claims),
    cookieFiles: filesWith(OWN_COOKIE),
    readsCookie: startedBy === 'mix' || filesWith(PASSED_COOKIE).length > 0,
    syncNodes: [...all, ...project.configs].filter(({ text }) =>
      /\bsync_nodes_(mandatory|optional|timeout)\b/.test(text),
    ),
    warnings: [
      ...new Set(Object.values(compared).flatMap(({ warnings }) => warnings)),
      ...UNUSUAL.flatMap(([pattern, advice]) => {
        const found = filesWith(pattern)
        return found.length === 0 ? [] : `${found.join(' or ')} ${advice}`
      }),
      ...naming
        .filter(isConditional)
        .map(
          ({ file }) =>
            `${file} has conditions, which init cannot evaluate. It may have read the wrong node name there.`,
        ),
      ...(!isNameDisputed && /@(127\.0\.0\.1|localhost)\b/.test(node ?? '')
        ? ['The node name has a loopback address, which other hosts cannot reach.']
        : []),
      ...withoutRel.map(
        ({ file }) => `${file} does not copy rel/, so its files have no effect. Copy it before mix release.`,
      ),
      ...dockerfiles
        .filter(hasOldOtp)
        .map(
          ({ file }) =>
            `${file} seems to use an OTP before 25, which rollcall does not support: docs/reference/network.md.`,
        ),
      ...project.warnings,
    ],
  }
}

/** bin/server runs before env.sh. rebar3 ignores a vm.args beside a vm.args.src, and flags override sys.config. */
function releaseLayers(settings: readonly ProjectFile[]): ProjectFile[][] {
  const paths = new Set(settings.map(({ file }) => file))
  const used = settings.filter(({ file }) => !NAMES_NO_NODE.test(file) && !paths.has(`${file}.src`))
  const servers = used.filter(({ file }) => file.endsWith('/bin/server'))
  return [servers, used.filter((each) => !servers.includes(each))]
}

function starterOf({ language }: BeamProject, launch: readonly ProjectFile[]): ReleaseSettings['startedBy'] {
  if (language === 'gleam' || launch.some(({ text }) => WITHOUT_RELEASE.test(text))) return 'command'
  if (language === undefined) return undefined
  return language === 'elixir' ? 'mix' : 'relx'
}

/** Replaces a variable that is the whole name, as in `-name ${NODE_NAME}`, or that is its host and holds a literal or the machine's address. */
function resolved(node: string, settings: readonly ProjectFile[]): string {
  const [, basename, variable] = /^([^@]*@)?\$[({]?(\w+)[)}]?$/.exec(node) ?? []
  const value = variable && valueOf(variable, settings)
  if (!value) return node
  if (basename === undefined) return value
  return isOwnAddress(value) || /^[\w.-]+$/.test(value) ? basename + value : node
}

/** Without a flag or RELEASE_DISTRIBUTION, the host decides: a node whose name does not fit its kind does not boot. */
function kindOf(distribution: string | undefined, host: string | undefined): ReleaseSettings['names'] {
  const kind = /\bs?name\b/.exec(distribution ?? '')?.[0]
  if (kind !== undefined) return kind === 'name' ? 'long' : 'short'
  return host !== undefined && (isOwnAddress(host) || /^[\w-]*\./.test(host)) ? 'long' : undefined
}
