// Loads secrets from SSM Parameter Store, so that the CloudFormation template contains only their names. Lambda keeps
// a busy instance for hours, so a value that was missing or wrong must not last as long as the instance.

type Environment = Record<string, string | undefined>
type Handler<Args extends unknown[], Result> = (...args: Args) => Promise<Result>

// The most names that one call accepts: https://docs.aws.amazon.com/systems-manager/latest/APIReference/API_GetParameters.html
const MAX_NAMES_PER_CALL = 10
// In a VPC without a route to SSM, connections hang. With this timeout, the client's three attempts fit into Lambda's 10 s init phase.
const CONNECT_MS = 2_000
// Each read costs a KMS request for each secret, and counts toward a rate limit that the whole account shares.
const REFRESH_INTERVAL_MS = 30_000
// A caller waits for the refresh, and gives up after 5 s.
const REFRESH_TIMEOUT_MS = 1_000

/**
 * Creates a handler with the parameters that `ROLLCALL_PARAMETERS` names, and replaces it when one of them changes. The
 * last part of a path is the variable's name. A variable that `env` has is not read. Rejects if a parameter cannot be
 * read at first, so that Lambda starts a new instance for the next invocation. A later failure keeps the last values.
 */
export async function withParameters<Args extends unknown[], Result>(
  createHandler: (env: Environment) => Promise<Handler<Args, Result>>,
  env: Environment = process.env,
): Promise<Handler<Args, Result>> {
  const paths = env['ROLLCALL_PARAMETERS']?.split(',').filter((path) => env[variableOf(path)] === undefined) ?? []
  if (paths.length === 0) return await createHandler(env)
  let values = await readParameters(paths)
  let readAt = Date.now()
  let handler = await createHandler({ ...env, ...values })

  async function refresh(): Promise<void> {
    readAt = Date.now()
    // oxlint-disable-next-line no-restricted-properties -- the package does not export withTimeout
    const current = await readParameters(paths, { abortSignal: AbortSignal.timeout(REFRESH_TIMEOUT_MS) })
    if (Object.keys(current).every((name) => current[name] === values[name])) return
    handler = await createHandler({ ...env, ...current })
    values = current
  }

  return async (...args) => {
    if (Math.abs(Date.now() - readAt) >= REFRESH_INTERVAL_MS) await refresh().catch(warnOfOldValues)
    return await handler(...args)
  }
}

/** The value of each parameter, by the name of its variable. */
async function readParameters(paths: readonly string[], options?: { abortSignal: AbortSignal }): Promise<Environment> {
  const { GetParametersCommand, SSMClient } = await import('./ssm-client.ts')
  const client = new SSMClient({ requestHandler: { connectionTimeout: CONNECT_MS } })
  const values: Environment = {}
  try {
    for (let start = 0; start < paths.length; start += MAX_NAMES_PER_CALL) {
      const Names = paths.slice(start, start + MAX_NAMES_PER_CALL)
      const command = new GetParametersCommand({ Names, WithDecryption: true })
      const { Parameters = [] } = await client.send(command, options).catch(throwWithAdvice)
      for (const { Name = '', Value } of Parameters) values[variableOf(Name)] = Value
    }
  } finally {
    client.destroy()
  }
  // The call succeeds even if a parameter does not exist.
  const missing = paths.filter((path) => values[variableOf(path)] === undefined)
  if (missing.length === 0) return values
  const advice = "Store it in the function's region with aws ssm put-parameter. No new deployment is needed."
  throw new Error(`Parameter Store has no ${missing.join(' and no ')}. ${advice}`)
}

function warnOfOldValues({ message }: Error): void {
  // oxlint-disable-next-line no-console -- Lambda takes the log level from the method
  console.warn(`Secrets not refreshed, keeping the previous values. ${message}`)
}

function throwWithAdvice(cause: Error): never {
  const advice = 'The role needs ssm:GetParameters, and a function in a VPC needs NAT or a VPC endpoint for ssm.'
  throw new Error(`Cannot read from Parameter Store (${String(cause)}). ${advice}`, { cause })
}

function variableOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}
