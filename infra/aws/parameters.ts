// Loads secrets from SSM Parameter Store at a cold start, so that the CloudFormation template contains only their names.

/** The environment of a process. */
export type Environment = Record<string, string | undefined>

// The most names that one call accepts: https://docs.aws.amazon.com/systems-manager/latest/APIReference/API_GetParameters.html
const MAX_NAMES_PER_CALL = 10
// In a VPC without a route to SSM, connections hang. With this timeout, the client's three attempts fit into Lambda's 10 s init phase.
const CONNECT_MS = 2_000

/**
 * Reads parameters from SSM Parameter Store into `env`. The last part of a path is the variable's name. Variables that are already set stay
 * as they are. A missing parameter leaves its variable unset, and config validation then reports it. Throws if the store cannot be read, so
 * that Lambda starts a new instance at the next invocation.
 */
export async function readParameters(paths: readonly string[], env: Environment): Promise<void> {
  const wanted = paths.filter((path) => env[variableOf(path)] === undefined)
  if (wanted.length === 0) return
  const { GetParametersCommand, SSMClient } = await import('./ssm-client.ts')
  const client = new SSMClient({ requestHandler: { connectionTimeout: CONNECT_MS } })
  for (let start = 0; start < wanted.length; start += MAX_NAMES_PER_CALL) {
    const Names = wanted.slice(start, start + MAX_NAMES_PER_CALL)
    const { Parameters = [] } = await client
      .send(new GetParametersCommand({ Names, WithDecryption: true }))
      .catch(throwWithAdvice)
    for (const { Name = '', Value } of Parameters) env[variableOf(Name)] = Value
  }
  client.destroy()
}

function throwWithAdvice(cause: Error): never {
  const advice = 'The role needs ssm:GetParameters, and a function in a VPC needs NAT or a VPC endpoint for ssm.'
  throw new Error(`Cannot read from Parameter Store (${String(cause)}). ${advice}`, { cause })
}

function variableOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}
