import { stringify } from 'yaml'
import type { FoundSource } from './strategies/translate.ts'

const CONTROLLER = 'one agent connects all nodes to each other'
const SIDECAR = 'an agent beside each node, because the nodes of this source announce themselves'

const COOKIE = 'cookie: "${RELEASE_COOKIE}"'
const WITHOUT_COOKIE = 'if this variable is not set, the cookie in ~/.erlang.cookie, as for erl'

/** The text of a config with one source, or a placeholder for it, and a comment on each line. `boot` is for a controller in a container of its own. */
export function configText(source: FoundSource | string, from: string, boot?: string): string {
  const isAnnounced = typeof source !== 'string' && source.isAnnounced === true
  const entry = typeof source === 'string' ? inOneLine(source) : `${source.kind}: ${inOneLine(source.options)}`
  const [mode, why] = isAnnounced ? ['', SIDECAR] : ['mode: controller, ', CONTROLLER]
  const beam =
    boot === undefined
      ? `{ ${mode}${COOKIE} } # ${WITHOUT_COOKIE}`
      : `# the Erlang distribution
    mode: controller # it is not a node itself
    ${COOKIE} # ${WITHOUT_COOKIE}
    boot: ${inOneLine(boot)} # the name that nodes call at boot
    epmd: { serve: true } # no node runs on this machine, so rollcall can serve its epmd`
  return `distribution: # ${why}
  beam: ${beam}
topologies: # the meshes by name${isAnnounced ? '' : ': one for each controller'}
  app: # any name, for logs and metrics
    sources: # where the nodes are listed
      - ${entry} # ${from.replaceAll(/[^ -~]/g, '?')}
`
}

/** A value as YAML in one line. Options that are undefined are left out. */
export function inOneLine(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(inOneLine).join(', ')}]`
  if (typeof value === 'object' && value !== null) {
    const entries = Object.entries(value).filter(([, each]) => each !== undefined)
    return `{ ${entries.map(([key, each]) => `${inOneLine(key)}: ${inOneLine(each)}`).join(', ')} }`
  }
  if (typeof value === 'string' && /[^ -~]/.test(value)) {
    return JSON.stringify(value).replaceAll(/[^ -~]/g, (odd) => `\\u${odd.charCodeAt(0).toString(16).padStart(4, '0')}`)
  }
  // In a list, a text gets the quotes that it needs beside brackets and commas.
  return stringify([value], { collectionStyle: 'flow', flowCollectionPadding: false, lineWidth: 0 })
    .trimEnd()
    .slice(1, -1)
}
