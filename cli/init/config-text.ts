import { stringify } from 'yaml'
import type { FoundSource } from './project/strategies.ts'

const CONTROLLER = 'one agent connects all nodes to each other'
const SIDECAR = 'an agent beside each node, because the nodes of this source announce themselves'

/** The text of a config with one source, and a comment on each line. */
export function configText({ kind, options, from, isAnnounced = false }: FoundSource): string {
  const [mode, why] = isAnnounced ? ['', SIDECAR] : ['mode: controller, ', CONTROLLER]
  return `distribution: # ${why}
  beam: { ${mode}cookie: "\${RELEASE_COOKIE}" } # if this variable is not set, the cookie in ~/.erlang.cookie, as for erl
topologies: # the meshes by name${isAnnounced ? '' : ': one for each controller'}
  app: # any name, for logs and metrics
    sources: # where the nodes are listed
      - ${kind}: ${inOneLine(options)} # ${from.replaceAll(/\s+/g, ' ')}
`
}

/** A value as YAML in one line. Options that are undefined are left out. */
export function inOneLine(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(inOneLine).join(', ')}]`
  if (typeof value === 'object' && value !== null) {
    const entries = Object.entries(value).filter(([, each]) => each !== undefined)
    return `{ ${entries.map(([key, each]) => `${inOneLine(key)}: ${inOneLine(each)}`).join(', ')} }`
  }
  // In a list, a text gets the quotes that it needs beside brackets and commas.
  return stringify([value], { collectionStyle: 'flow', flowCollectionPadding: false, lineWidth: 0 })
    .trimEnd()
    .slice(1, -1)
}
