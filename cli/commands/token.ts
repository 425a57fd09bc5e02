import { createHash, randomBytes } from 'node:crypto'
import { stringify } from 'yaml'
import { parseFunctionConfig } from '../../core/config/function-config.ts'
import { printJson } from '../shared/print.ts'

interface TokenOptions {
  json?: boolean
  name: string
  /** Lists, separated by commas. */
  topology?: string
  verbs?: string
  nodes?: string
}

/** Prints a new token of 32 random bytes, and the entry for `auth` with its hash. Does not store them. */
export async function token({ json = false, name, topology, verbs, nodes }: TokenOptions): Promise<number> {
  const made = randomBytes(32).toString('base64url')
  const sha256 = createHash('sha256').update(made).digest('hex')
  const entry = {
    name,
    sha256,
    topologies: topology === undefined ? '*' : topology.split(','),
    verbs: verbs?.split(',') ?? ['read', 'plan'],
    ...(nodes !== undefined && { nodes }),
  }
  // A function validates the entry in the same way.
  parseFunctionConfig({ topologies: { any: { sources: [] } }, auth: [entry] }, { file: 'rollcall token', env: {} })
  if (json) printJson({ token: made, sha256, entry })
  else process.stdout.write(explain(made, entry))
  return 0
}

function explain(made: string, entry: { sha256: string }): string {
  return `token   ${made}
sha256  ${entry.sha256}

The config of the function has only the hash:

auth:
  - ${stringify(entry, { collectionStyle: 'flow', lineWidth: 0 }).trimEnd()}

The caller has the token, here in the environment variable ROLLCALL_TOKEN:

  - function: { url: https://discovery.example.com, token: "\${ROLLCALL_TOKEN}" }
`
}
