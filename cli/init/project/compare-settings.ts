// Compares what the files of one deployment say about its nodes. Some differences are intended: a platform overrides
// its image, and `${NAME:-default}` yields to both. A script's plain assignment wins too, but leaves a setting without
// effect, so that gets a note. Nothing decides between files of one layer, between a variable and a flag, or whether a
// condition holds. Those are disagreements.
import { type Claim, differ, disagreementNotes, listClaimants, NAME_MODE } from './disagreement.ts'
import type { ProjectFile } from './project-files.ts'
import { isOwnAddress, nameFlagsIn, valueOf } from './setting-values.ts'

type Layer = readonly ProjectFile[]

/** The files of a deployment, in the order in which they take effect. The files of one layer are alternatives. */
export interface SettingLayers {
  /** The images, then each file of the platform. */
  readonly container: readonly Layer[]
  /** The scripts that start the node, then the release's own files. */
  readonly startup: readonly Layer[]
  /** Whether the assignments of a file may never run. */
  readonly isUncertain: (file: ProjectFile) => boolean
  /** Whether RELEASE_NODE and RELEASE_DISTRIBUTION name the node. */
  readonly readsNameVariables: boolean
}

/** What the files say about one setting. */
export interface ComparedSetting {
  /** The values that can take effect. */
  readonly claims: readonly Claim[]
  readonly warnings: readonly string[]
}

interface SettingRule {
  readonly subject: string
  readonly variable?: string | undefined
  readonly flag?: (file: ProjectFile) => string | undefined
  /** The part of a value to compare. @default the whole value, if it is a literal */
  readonly part?: (value: string) => string | undefined
}

/** The settings that are compared. */
export type ComparedSettings = Readonly<
  Record<'basename' | 'host' | 'mode' | 'cookie' | 'protocol' | 'port' | 'epmdPort' | 'query', ComparedSetting>
>

const PROTOCOL = 'distribution protocol (-proto_dist)'
const FLAG_VARIABLES = ['ERL_AFLAGS', 'ERL_FLAGS', 'ERL_ZFLAGS', 'ELIXIR_ERL_OPTIONS']

/** Compares each setting across the layers. */
export function compareSettings(layers: SettingLayers): ComparedSettings {
  const node: SettingRule = {
    subject: 'node name',
    variable: layers.readsNameVariables ? 'RELEASE_NODE' : undefined,
    flag: (file) => nameFlagsIn(file).at(-1)?.node,
  }
  return {
    basename: compare(layers, { ...node, part: (name) => literal(name.replace(/@.*/, '')) }),
    host: compare(layers, { ...node, part: comparableHost }),
    mode: compare(layers, {
      subject: NAME_MODE,
      variable: layers.readsNameVariables ? 'RELEASE_DISTRIBUTION' : undefined,
      flag: (file) => nameFlagsIn(file).at(-1)?.kind,
    }),
    cookie: compare(layers, {
      subject: 'cookie',
      variable: 'RELEASE_COOKIE',
      flag: captured(/(?:-setcookie|--cookie) (\S+)/),
    }),
    protocol: compareProtocol(layers),
    port: compare(layers, {
      subject: 'distribution port',
      variable: 'ERL_DIST_PORT',
      flag: captured(/\b(?:inet_dist_listen_min|erl_epmd_port) (\d+)/),
    }),
    epmdPort: compare(layers, { subject: 'epmd port', variable: 'ERL_EPMD_PORT', flag: captured(/-epmd_port (\d+)/) }),
    query: compare(layers, { subject: 'DNS query', variable: 'DNS_CLUSTER_QUERY' }),
  }
}

function compare(layers: SettingLayers, rule: SettingRule): ComparedSetting {
  const assigned = followVariable(layers, rule)
  const flagsIn = (layer: Layer): Claim[] => layer.flatMap((each) => claimOf(each, rule.flag?.(each), rule))
  const ofContainer = layers.container.map(flagsIn).findLast((flags) => flags.length > 0) ?? []
  const claims = [...assigned.claims, ...ofContainer, ...layers.startup.flatMap(flagsIn)]
  return { claims, warnings: [...assigned.warnings, ...disagreementNotes(rule.subject, claims)] }
}

/** A `-proto_dist` flag. */
interface ProtocolClaim extends Claim {
  /** The variable that holds it, if any. */
  readonly variable: string | undefined
}

/**
 * A platform replaces a flag of its image only by setting the same variable, even to a value without that flag. This
 * gets a note if the address family changes, because the family decides which addresses a source must list.
 */
function compareProtocol({ container, startup }: SettingLayers): ComparedSetting {
  const warnings: string[] = []
  let claims: ProtocolClaim[] = []
  for (const layer of container) {
    const own = layer.flatMap(protocolsIn)
    const kept: ProtocolClaim[] = []
    for (const earlier of claims) {
      const setter = layer.find((each) => replaces(each, earlier))
      if (setter === undefined) kept.push(earlier)
      else if (usesIPv6([earlier]) !== usesIPv6(own)) {
        const family = usesIPv6(own) ? 'IPv6' : 'IPv4'
        const previous = usesIPv6(own) ? 'IPv4' : 'IPv6'
        warnings.push(`${setter.file} overrides the ${PROTOCOL} in ${earlier.file}: ${family} instead of ${previous}.`)
      }
    }
    claims = [...kept, ...own]
  }
  claims.push(...startup.flat().flatMap(protocolsIn))
  return { claims, warnings: [...warnings, ...disagreementNotes(PROTOCOL, claims)] }
}

/** Whether one of these values of `-proto_dist` is for IPv6. */
export function usesIPv6(claims: readonly Claim[]): boolean {
  return claims.some(({ value }) => value?.startsWith('inet6_'))
}

function protocolsIn({ file, text }: ProjectFile): ProtocolClaim[] {
  // One ENV line can set several variables.
  return text.split(/\n| (?=\w+=)/).flatMap((part) => {
    const value = /-proto_dist (\w+)/.exec(part)?.[1]
    const variable = FLAG_VARIABLES.find((name) => part.startsWith(`${name}=`))
    return value === undefined ? [] : { file, value, variable }
  })
}

function replaces(file: ProjectFile, { variable }: ProtocolClaim): boolean {
  if (protocolsIn(file).some((each) => each.variable === variable)) return true
  if (variable === undefined) return false
  const value = new RegExp(String.raw`\b${variable}=(.*)`).exec(file.text)?.[1]
  // A value with a variable or a template may still contain the flag.
  return value !== undefined && !/\$|\{\{/.test(value)
}

function followVariable({ container, startup, isUncertain }: SettingLayers, rule: SettingRule): ComparedSetting {
  const { variable, subject } = rule
  const warnings: string[] = []
  let claims: readonly Claim[] = []
  if (variable === undefined) return { claims, warnings }
  for (const layer of [...container, ...startup]) {
    const inherited = claims.length > 0 ? `\${${variable}}` : undefined
    const setters = layer.filter((each) => valueOf(variable, [each], inherited) !== inherited)
    if (setters.length === 0) continue
    const own = setters.flatMap((each) => claimOf(each, valueOf(variable, [each]), rule))
    if (setters.some(isUncertain)) {
      claims = [...claims, ...own]
      continue
    }
    const replaced = claims.filter((earlier) => own.every((each) => differ([earlier, each])))
    if (startup.includes(layer) && replaced.length > 0) {
      warnings.push(`${listClaimants(own)} overrides the ${subject} in ${listClaimants(replaced)} with another one.`)
    }
    claims = own
  }
  return { claims, warnings }
}

function claimOf({ file }: ProjectFile, value: string | undefined, { part = literal }: SettingRule): Claim[] {
  return value === undefined ? [] : [{ file, value: part(value) }]
}

function captured(pattern: RegExp): (file: ProjectFile) => string | undefined {
  return ({ text }) => pattern.exec(text)?.[1]
}

function literal(value: string): string | undefined {
  return /^$|[$`]|<%|\{\{/.test(value) ? undefined : value
}

/** There are many ways to write a machine's own address. */
function comparableHost(node: string): string | undefined {
  const [, host = ''] = node.split('@')
  return isOwnAddress(host) ? 'its own address' : literal(host)
}
