import { join } from 'node:path'
import { RollcallError } from '../../../core/common/error.ts'
import type { KubernetesOptions } from '../../../core/sources/kubernetes.ts'
import { readCa } from '../../../runtime/pem-file.ts'
import { readTokenFile, readValue } from '../../../runtime/value-file.ts'

/** Where a pod finds the API server of its cluster and the credentials for it. */
export interface InClusterConfig {
  readonly env: Readonly<Record<string, string | undefined>>
  /** The directory with the service account's `token`, `ca.crt` and `namespace`. */
  readonly serviceAccount: string
}

/** The address of an API server, and the credentials for it. */
export interface ApiTarget {
  /** The base URL, without a trailing slash. */
  readonly url: string
  readonly token?: string
  /** The certificates of the CA that an https:// server must have its certificate from. */
  readonly ca?: string
}

/** The standard locations in a pod: https://kubernetes.io/docs/tasks/run-application/access-api-from-pod/ */
export const podConfig: InClusterConfig = {
  env: process.env,
  serviceAccount: '/var/run/secrets/kubernetes.io/serviceaccount',
}

/**
 * Finds the API server, and reads its token and its CA. Call it for each request, because both files change while a pod runs. Throws
 * `not_in_cluster`, `token_unreadable` or `ca_unreadable`. An https:// server always needs a CA file.
 */
export async function findTarget(
  { server, tokenFile, caFile }: KubernetesOptions,
  { env, serviceAccount }: InClusterConfig,
): Promise<ApiTarget> {
  const url = server ?? inClusterUrl(env)
  if (url.startsWith('http://')) {
    return tokenFile === undefined ? { url } : { url, token: await readToken(tokenFile) }
  }
  // Read one file after the other. If both are missing, the error is then always the same.
  const token = await readToken(tokenFile ?? join(serviceAccount, 'token'))
  const ca = await readCa(caFile ?? join(serviceAccount, 'ca.crt'))
  return { url, token, ca }
}

/** Finds the namespace: the configured one, else the pod's. Throws `namespace_unknown` if there is neither. */
export async function findNamespace(
  { namespace }: KubernetesOptions,
  { serviceAccount }: InClusterConfig,
): Promise<string> {
  if (namespace !== undefined) return namespace
  const file = join(serviceAccount, 'namespace')
  const found = await readValue(file, 'namespace_unknown', 'Set namespace.')
  if (/^[a-z0-9-]{1,63}$/.test(found)) return found
  throw new RollcallError('namespace_unknown', `${file} does not contain a valid namespace. Set namespace.`)
}

function inClusterUrl({
  KUBERNETES_SERVICE_HOST: host,
  KUBERNETES_SERVICE_PORT: port,
}: InClusterConfig['env']): string {
  if (host && port) return `https://${host.includes(':') ? `[${host}]` : host}:${port}`
  const problem = 'Not running in a Kubernetes pod: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set.'
  const advice = 'Set server, for example to http://127.0.0.1:8001 with kubectl proxy.'
  throw new RollcallError('not_in_cluster', `${problem} ${advice}`)
}

function readToken(file: string): Promise<string> {
  return readTokenFile(file, 'Mount the service account (automountServiceAccountToken), or set tokenFile.')
}
