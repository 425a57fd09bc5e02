// The schema of `rollcall.yaml`, and {@link parseConfig}. Parsing validates the config (review.ts), and then applies
// the rules that span several sections, such as those for a controller. The part that a discovery function reads is in
// function-config.ts, so that a Worker does not bundle the rest.
import * as z from 'zod/mini'
import { configError, describeGot, ruleError, unknownName, valueAt } from '../schema/errors.ts'
import { controllerTopology, rejectBasenamePattern, checkControllerSource } from './controller.ts'
import { controlPathOf, MAX_CONTROL_BYTES } from './control-path.ts'
import { withRemovalByDefault } from './default-disconnect.ts'
import type { ConfigOrigin } from './text/interpolation.ts'
import { locatedError } from './text/error-position.ts'
import { nearest } from '../schema/did-you-mean.ts'
import { RollcallError } from '../common/error.ts'
import { quoteName } from '../common/excerpt.ts'
import type { NameRule } from '../model/allowlist.ts'
import { isErlangName } from '../model/node-name.ts'
import { expectedName } from '../model/parse-name.ts'
import { portNumber } from '../model/member-schema.ts'
import {
  hasOneKey,
  type FunctionConfig,
  sharedConfigShape,
  type SourceConfig,
  topologyConfigs,
} from './function-config.ts'
import { node, text } from '../schema/fields.ts'
import { command } from '../sources/exec.ts'
import { customSourceSchema, isPlugin } from '../sources/custom.ts'
import { sourceSchemas } from './source-kinds.ts'
import { validate } from './review.ts'

export type { AuthEntry, SourceConfig, TopologyConfig } from './function-config.ts'

/** The whole config after parsing: durations in ms, defaults filled in, each source with its id. */
export interface Config extends FunctionConfig {
  node?: string | undefined
  /** Whether `node` was filled in because the file has none. @default false */
  isDefaultName?: boolean
  distribution?: DistributionConfig | undefined
  agent: {
    listen?: string | undefined
    token?: string | undefined
    control?: string | undefined
    state?: string | undefined
    leaveOnExit: boolean
  }
}

/** Options of the `beam` distribution after parsing. With `cookieFile`, `cookie` is empty until that file is read. */
export type BeamConfig = Omit<z.infer<typeof beamSchema>, 'cookie'> & {
  cookie: string
  /** Where `readConfig` found the cookie, for messages: `the environment variable RELEASE_COOKIE`. Absent if it is in the config or in `cookieFile`. */
  cookieOrigin?: string | undefined
}
/** Options of the `exec` distribution after parsing: the programs that connect, disconnect and list. */
export type ExecDistributionConfig = z.infer<typeof execDistributionSchema>
/** How the agent connects nodes. */
export type DistributionConfig = { beam: BeamConfig } | { exec: ExecDistributionConfig }

const erlangNode = node.check(z.refine(isErlangName, { error: ({ input }) => expectedName(input as string) }))
const mfa = z.array(text).check(z.minLength(2, { error: 'expected [module, function, ...args]' }))

const beamSchema = z
  .strictObject({
    mode: z._default(z.enum(['sidecar', 'member', 'controller']), 'sidecar'),
    cookie: z.optional(text),
    cookieFile: z.optional(text),
    name: z.optional(erlangNode),
    boot: z.optional(erlangNode),
    epmd: z.optional(
      z.strictObject({ host: z.optional(text), port: z.optional(portNumber), serve: z.optional(z.boolean()) }),
    ),
    port: z.optional(portNumber),
    listen: z.optional(text),
    hidden: z.optional(z.boolean()),
    allow: z.optional(z.array(text).check(z.minLength(1))),
    tls: z.optional(z.strictObject({ cert: z.optional(text), key: z.optional(text), ca: text })),
    connect: z.optional(mfa),
    disconnect: z.optional(mfa),
    list: z.optional(mfa),
  })
  .check(
    z.refine(
      ({ cookie, cookieFile }) => (cookie ?? cookieFile) !== undefined,
      ruleError('no cookie is set. Add cookie: "${RELEASE_COOKIE}".', 'cookie'),
    ),
    z.refine(
      ({ cookie, cookieFile }) => cookie === undefined || cookieFile === undefined,
      ruleError('cookie is set too. Remove one of the two.', 'cookieFile'),
    ),
    z.refine(
      ({ mode, cookieFile }) => mode === 'controller' || cookieFile === undefined,
      ruleError('only a controller reads its cookie from a file. Set mode: controller, or use cookie.', 'cookieFile'),
    ),
    z.refine(
      ({ mode, listen, hidden, allow }) => mode === 'member' || (listen ?? hidden ?? allow) === undefined,
      ruleError('listen, hidden and allow apply only to a JavaScript node. Set mode: member, or remove them.'),
    ),
    z.refine(
      ({ mode, name, connect, disconnect, list }) =>
        mode === 'sidecar' || (name ?? connect ?? disconnect ?? list) === undefined,
      ruleError(
        'name, connect, disconnect and list apply only to mode: sidecar. Remove them, and use the top-level node option for the name.',
      ),
    ),
    z.refine(
      ({ mode, epmd }) => mode !== 'controller' || epmd?.host === undefined,
      ruleError("a controller queries the epmd on each node's host. Remove this option.", 'epmd', 'host'),
    ),
    z.refine(
      ({ mode, tls }) => mode !== 'member' || tls === undefined || (tls.cert !== undefined && tls.key !== undefined),
      ruleError('with mode: member, peers verify the certificate of this node. Add cert and key to tls.'),
    ),
    z.refine(
      ({ mode, boot }) => mode === 'controller' || boot === undefined,
      ruleError('only a controller accepts boot calls. Set mode: controller, or remove boot.', 'boot'),
    ),
    z.refine(
      ({ boot, epmd }) => boot !== undefined || epmd?.serve === undefined,
      ruleError('only a controller with boot serves an epmd. Set boot, or remove serve.', 'epmd', 'serve'),
    ),
    z.refine(
      ({ boot, tls }) => boot === undefined || tls === undefined || (tls.cert !== undefined && tls.key !== undefined),
      ruleError("with boot, nodes verify the controller's certificate. Add cert and key.", 'tls'),
    ),
  )

const execDistributionSchema = z.strictObject({ connect: command, disconnect: command, list: command })
const distributionSchema = z.pipe(
  z
    .strictObject({ beam: z.optional(beamSchema), exec: z.optional(execDistributionSchema) })
    .check(z.refine(hasOneKey, { error: 'expected either beam or exec' })),
  z.transform(({ beam, exec }) => (beam ? { beam: { cookie: '', ...beam } } : { exec }) as DistributionConfig),
)

const listen = z.string().check(
  z.regex(/^(\[[0-9a-fA-F:.]+\]|[^\s:]+):\d{1,5}$/, { error: 'expected host:port like 127.0.0.1:8788' }),
  z.refine((address) => Number(/\d+$/.exec(address)) <= 65_535, { error: 'expected a port of at most 65535' }),
)

const { $schema, topologies, auth, allowPlainHttp, cors, log } = sharedConfigShape(
  sourceSchemas,
  unknownSource,
  customSourceSchema,
)

/** The schema of `rollcall.yaml`, printed by `rollcall schema`. */
export const configSchema = z.strictObject({
  $schema,
  node: z.optional(node),
  distribution: z.optional(distributionSchema),
  topologies,
  agent: z._default(
    z.strictObject({
      listen: z.optional(listen),
      token: z.optional(text.check(z.regex(/^[!-~]{16,}$/, { error: 'expected at least 16 printable characters' }))),
      control: z.optional(text),
      state: z.optional(text),
      leaveOnExit: z._default(z.boolean(), false),
    }),
    { leaveOnExit: false },
  ),
  auth,
  allowPlainHttp,
  cors,
  log,
})

/** A config as it is written, derived from the schema. */
type ConfigInput = Omit<SchemaInput, 'topologies'> & { topologies: Record<string, TopologyInput> }
type SchemaInput = z.input<typeof configSchema>
type TopologyInput = Omit<SchemaInput['topologies'][string], 'sources'> & { sources: ('none' | SourceInput)[] }
type SourceInput = { [Kind in keyof typeof sourceSchemas]?: z.input<(typeof sourceSchemas)[Kind]> }

/**
 * Any value, because a config may come from a parser, name a plugin, or have `${NAME}` in place of a number. In a union
 * with `unknown` itself, an editor would not complete the keys of {@link ConfigInput}.
 */
type RawConfig = ConfigInput | {} | null | undefined

// The core cannot read `process.env`. An empty `env` would silently use the default of a variable that is set.
const INLINE: ConfigOrigin = { file: 'config', env: /* @__PURE__ */ new Proxy({}, { get: refuseVariable }) }

function refuseVariable(_env: object, name: string): never {
  const advice = "Call parseConfig(raw, { file: 'config', env: process.env })."
  throw new RollcallError('config', `The config uses the variable ${name}, but parseConfig got no env. ${advice}`)
}

/**
 * Validates a config, and fills in its defaults. `raw` is an object with the keys of `rollcall.yaml`. `origin` names it
 * in messages, and has the values for `${NAME}`. Throws `config` with the file, the option's path and the problem.
 * `warnings` has what to check in a config that is accepted.
 *
 * @example
 * const raw = { topologies: { web: { sources: [{ dns: { query: '${DNS_QUERY}', basename: 'app' } }] } } }
 * const config = parseConfig(raw, { file: 'rollcall.yaml', env: { DNS_QUERY: 'web.internal' } })
 * config.topologies.web?.intervalMs // 5000
 */
export function parseConfig(raw: RawConfig, origin: ConfigOrigin = INLINE): Config {
  try {
    const { parsed, warnings } = validate(raw, { ...origin, schema: configSchema, sources: sourceSchemas })
    const built = buildConfig(raw, parsed, origin)
    const config = hasCustomDisconnect(built) ? withRemovalByDefault(built) : built
    return warnings.length === 0 ? config : { ...config, warnings }
  } catch (error) {
    throw locatedError(error, raw, origin)
  }
}

function buildConfig(raw: unknown, parsed: z.output<typeof configSchema>, origin: ConfigOrigin): Config {
  const { $schema: _editors, topologies, ...rest } = parsed
  requireShortControl(rest.agent, origin.file)
  if (rest.node !== undefined && nameRuleOf(rest) === 'erlang' && !isErlangName(rest.node)) {
    throw configError(origin.file, ['node'], `${expectedName(rest.node)}, ${describeGot(raw, ['node'])}`)
  }
  const configs = topologyConfigs(topologies, origin.file, sourceSchemas)
  for (const [topology, { sources }] of Object.entries(configs)) {
    const path = ['topologies', topology, 'sources']
    const entries = topologies[topology]?.sources ?? []
    for (const source of sources) {
      const index = entries.findIndex((entry) => entry !== 'none' && isEntryOf(source, entry))
      const where = { file: origin.file, path: [...path, index, source.kind] }
      if (isController(rest)) checkControllerSource(source, { ...where, boot: bootNameOf(rest), sources })
      else rejectBasenamePattern(source, where)
      if (isPlugin(source.kind)) source.where = { ...where, raw }
    }
  }
  if (isController(rest)) {
    const [, second] = Object.keys(configs)
    if (second !== undefined) {
      const sentence = 'a controller supports only one topology, because it connects all of its nodes to each other.'
      throw configError(origin.file, ['topologies', second], `${sentence} Run one controller for each cluster.`)
    }
    if (rest.agent.leaveOnExit) {
      const sentence = 'a controller is not a node, so it cannot leave the cluster. Remove this option.'
      throw configError(origin.file, ['agent', 'leaveOnExit'], sentence)
    }
    const controlled = Object.entries(configs).map(([topology, each]) => {
      const hasInterval = valueAt(raw, ['topologies', topology, 'interval']) !== undefined
      const followsTtl = !hasInterval && each.sources.some(({ kind }) => kind === 'dns')
      return [
        topology,
        controllerTopology({ ...each, ...(followsTtl && { followsTtl }) }, ['topologies', topology], origin.file),
      ]
    })
    return { ...rest, topologies: Object.fromEntries(controlled) }
  }
  const allow = rest.distribution && 'beam' in rest.distribution ? rest.distribution.beam.allow : undefined
  if (allow === undefined) return { ...rest, topologies: configs }
  const narrowed = Object.entries(configs).map(([topology, each]) => [topology, { ...each, allow }])
  return { ...rest, topologies: Object.fromEntries(narrowed) }
}

function hasCustomDisconnect({ distribution }: Config): boolean {
  if (distribution === undefined) return false
  return 'exec' in distribution || distribution.beam.disconnect !== undefined
}

/** Whether the agent is a controller: it connects all nodes to each other, and is not one of them. */
export function isController(config: Pick<Config, 'distribution'>): boolean {
  return controllerOf(config) !== undefined
}

/** The options of a controller's distribution. Undefined for any other agent. */
export function controllerOf({ distribution }: Pick<Config, 'distribution'>): BeamConfig | undefined {
  const beam = distribution !== undefined && 'beam' in distribution ? distribution.beam : undefined
  return beam?.mode === 'controller' ? beam : undefined
}

/** Which node names the configured distribution accepts. Undefined if the config has no distribution. */
export function nameRuleOf({ distribution }: Pick<Config, 'distribution'>): NameRule | undefined {
  return distribution && ('beam' in distribution ? 'erlang' : 'shell-safe')
}

/** The name that nodes call while they boot. Undefined if the config has none. */
export function bootNameOf(config: Pick<Config, 'distribution'>): string | undefined {
  return controllerOf(config)?.boot
}

function requireShortControl(agent: Config['agent'], file: string): void {
  const path = controlPathOf(agent)
  // In a URI each byte beyond ASCII is three characters, like %C3.
  const bytes = path === undefined ? 0 : encodeURI(path.replaceAll('%', '_')).replaceAll(/%../g, '_').length
  if (bytes <= MAX_CONTROL_BYTES) return
  const [key, socket] =
    agent.control === undefined ? ['state', 'the control socket beside this file'] : ['control', 'the socket']
  const problem = `the path of ${socket} has ${bytes} bytes, and the limit is ${MAX_CONTROL_BYTES}.`
  throw configError(file, ['agent', key], `${problem} Set agent.control to a shorter path.`)
}

function isEntryOf({ id, kind }: SourceConfig, entry: Record<string, unknown>): boolean {
  const { name = kind } = (entry[kind] ?? {}) as { name?: string }
  return Object.hasOwn(entry, kind) && name === id
}

/** Describes an unknown source. If the name looks like a package, it also explains how to configure a plugin. */
function unknownSource(word: string, name: string, known: readonly string[]): string {
  if (isPlugin(name)) return 'a plugin needs its own list entry, with a map of options in which name is a string'
  if (/^[\w./-]+\.[cm]?[jt]s$/.test(name)) return `unknown source ${quoteName(name)}, did you mean ./${name}?`
  const unknown = unknownName(word, name, known)
  // No built-in source has one of these characters, and most package names do.
  if (nearest(name, known) !== undefined || !/^@|\w[/-]\w/.test(name)) return unknown
  return `${unknown}. A plugin is a file like ./my-source.mjs, or an npm package named @scope/name or rollcall-name, without a version.`
}
