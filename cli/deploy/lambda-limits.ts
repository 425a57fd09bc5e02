// Finds the sources that are valid in a config, but fail at every lookup in the Lambda stack. It reads the options as they are written: the value
// of a variable is known only at run time.
import { RollcallError } from '../../core/common/error.ts'
import { fieldsOf } from '../../core/common/json.ts'

/** One source, as it is in the file. */
export interface DeployedSource {
  readonly kind: string
  readonly options: Readonly<Record<string, unknown>>
}

const NO_BOOT = 'Nodes cannot call a controller on Lambda while they boot. Remove boot, or run rollcall agent.'

/** One `config` error for each part of a config that cannot work on Lambda. The config need not be valid. */
export function lambdaErrors(raw: unknown, file: string): RollcallError[] {
  const problems = sourcesOf(raw).flatMap((source) => {
    const obstacle = obstacleOf(source)
    return obstacle === undefined ? [] : `The ${source.kind} source cannot work on Lambda. ${obstacle}`
  })
  const { boot } = fieldsOf(fieldsOf(fieldsOf(raw)['distribution'])['beam'])
  if (boot !== undefined) problems.push(NO_BOOT)
  return problems.map((problem) => new RollcallError('config', `${file}: ${problem}`))
}

/** The sources keep each `${NAME}`: their options go into the template's policies, which must not contain a value. */
export function sourcesOf(raw: unknown): DeployedSource[] {
  return Object.values(fieldsOf(fieldsOf(raw)['topologies']))
    .flatMap((topology) => fieldsOf(topology)['sources'])
    .flatMap((source) => Object.entries(fieldsOf(source)))
    .map(([kind, options]) => ({ kind, options: fieldsOf(options) }))
}

function obstacleOf({ kind, options }: DeployedSource): string | undefined {
  const { server, namespace, url, tags, caFile } = options
  if (kind === 'kubernetes') return kubernetesObstacle(server, namespace)
  if (kind === 'consul' && url === undefined) return 'There is no local Consul agent. Set url.'
  if (kind === 'rancher' && url === undefined) return "Only Rancher's containers have its metadata service. Set url."
  const [tag] = Object.entries(tags ?? {}).find(([, value]) => value === null) ?? []
  if (kind === 'ec2' && tag !== undefined) {
    return `The tag "${tag}" takes its value from this instance, and Lambda is not an EC2 instance. Give the tag a value.`
  }
  // An absolute path can name one of the CA files that Lambda itself has.
  if (typeof caFile === 'string' && !/^[/$]/.test(caFile)) {
    return `The stack does not deploy the file ${caFile}. Remove caFile, or deploy a handler of your own: see infra/README.md.`
  }
  return undefined
}

function kubernetesObstacle(server: unknown, namespace: unknown): string | undefined {
  const advice = 'Run the controller in the cluster, or set server to an http:// proxy of the API, and namespace.'
  if (server === undefined) return `It has no server, and Lambda is not a pod. ${advice}`
  if (typeof server === 'string' && server.startsWith('https:')) {
    return `An https:// server needs a token file and a CA file, which the stack does not deploy. ${advice}`
  }
  return namespace === undefined ? 'Only a pod has a default namespace. Set namespace.' : undefined
}
