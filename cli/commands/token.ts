import { createHash, randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { stringify } from 'yaml'
import { fieldsOf, readYaml } from '../../agent/config/yaml.ts'
import { RollcallError } from '../../core/common/error.ts'
import { parseFunctionConfig } from '../../core/config/function-config.ts'
import { printJson, printLines } from '../shared/print.ts'

interface TokenOptions {
  config: string
  json?: boolean
  name: string
  /** `topology` and `verbs` are comma-separated lists. */
  topology?: string
  verbs?: string
  nodes?: string
}

const NODE_SCOPES = ['read', 'plan']
const WITHOUT_CONFIG = 'A node needs the scopes read and plan, and with a registry also register.'

/** Prints a new token of 32 random bytes, and the entry for `auth` with its hash. Does not store them. */
export async function token({ config, json = false, name, topology, verbs, nodes }: TokenOptions): Promise<number> {
  const secret = randomBytes(32).toString('base64url')
  const sha256 = createHash('sha256').update(secret).digest('hex')
  const entry = {
    name,
    sha256,
    topologies: topology === undefined ? '*' : topology.split(','),
    verbs: verbs?.split(',') ?? NODE_SCOPES,
    ...(nodes !== undefined && { nodes }),
  }
  // Validate the entry as the discovery function will.
  parseFunctionConfig({ topologies: { any: { sources: [] } }, auth: [entry] }, { file: 'rollcall token', env: {} })
  if (json) {
    printJson({ token: secret, sha256, entry })
    return 0
  }
  process.stdout.write(describeToken(secret, entry))
  printLines(['', ...(await describeScopes(config, entry))])
  return 0
}

/** Says which scopes a node needs with this config. The file is not validated: it may still lack the token's hash. */
async function describeScopes(
  file: string,
  entry: { topologies: string | string[]; verbs: string[] },
): Promise<string[]> {
  if (!existsSync(file)) return [WITHOUT_CONFIG]
  let raw: unknown
  try {
    raw = await readYaml(file)
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error
    return [`The scopes were not compared with the config. ${error.message}`, WITHOUT_CONFIG]
  }
  const topologies = Object.entries(fieldsOf(fieldsOf(raw)['topologies'])).filter(
    ([name]) => entry.topologies === '*' || entry.topologies.includes(name),
  )
  if (topologies.length === 0) return [`${file} has no topology that this token can access.`, WITHOUT_CONFIG]
  const sources = topologies.flatMap(([, topology]) => fieldsOf(topology)['sources'])
  const needed = sources.some(usesRegistry) ? [...NODE_SCOPES, 'register'] : NODE_SCOPES
  const missing = needed.filter((scope) => !entry.verbs.includes(scope))
  const needs = `With ${file}, a node needs the scopes ${needed.join(', ')}.`
  if (missing.length === 0) return [`${needs} This token has them.`]
  return [
    `${needs} This token lacks ${missing.join(' and ')}.`,
    `If it is for the nodes, run this command again with --verbs ${needed.join()}.`,
  ]
}

/** Whether a source is a function's registry, or an agent's registration with one. */
function usesRegistry(source: unknown): boolean {
  const kinds = fieldsOf(source)
  return 'registry' in kinds || Boolean(fieldsOf(kinds['function'])['register'])
}

function describeToken(secret: string, entry: { sha256: string }): string {
  return `token   ${secret}
sha256  ${entry.sha256}

Add the hash to the config of the discovery function:

auth:
  - ${stringify(entry, { collectionStyle: 'flow', lineWidth: 0 }).trimEnd()}

Give the token to each caller, for example in the environment variable ROLLCALL_TOKEN:

  - function: { url: https://discovery.example.com, token: "\${ROLLCALL_TOKEN}" }
`
}
