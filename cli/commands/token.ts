import { createHash, randomBytes } from 'node:crypto'
import { stringify } from 'yaml'
import { parseFunctionConfig } from '../../core/config/function-config.ts'
import { printJson } from '../shared/print.ts'

interface TokenOptions {
  json?: boolean
  name: string
  /** `topology` and `verbs` are comma-separated lists. */
  topology?: string
  verbs?: string
  nodes?: string
}

/** Prints a new token of 32 random bytes, and the entry for `auth` with its hash. Does not store them. */
export async function token({ json = false, name, topology, verbs, nodes }: TokenOptions): Promise<number> {
  const secret = randomBytes(32).toString('base64url')
  const sha256 = createHash('sha256').update(secret).digest('hex')
  const entry = {
    name,
    sha256,
    topologies: topology === undefined ? '*' : topology.split(','),
    verbs: verbs?.split(',') ?? ['read', 'plan'],
    ...(nodes !== undefined && { nodes }),
  }
  // Validate the entry as the discovery function will.
  parseFunctionConfig({ topologies: { any: { sources: [] } }, auth: [entry] }, { file: 'rollcall token', env: {} })
  if (json) printJson({ token: secret, sha256, entry })
  else process.stdout.write(describeToken(secret, entry))
  return 0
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
