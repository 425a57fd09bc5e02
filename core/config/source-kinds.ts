import { awsSources } from '../sources/aws-sources.ts'
import { consulOptionsSchema } from '../sources/consul.ts'
import { epmdOptionsSchema } from '../sources/epmd.ts'
import { execOptionsSchema } from '../sources/exec.ts'
import { functionOptionsSchema } from '../sources/function.ts'
import { gossipOptionsSchema } from '../sources/gossip.ts'
import { kubernetesOptionsSchema } from '../sources/kubernetes.ts'
import { postgresOptionsSchema } from '../sources/postgres.ts'
import { rancherOptionsSchema } from '../sources/rancher.ts'
import { functionSourceSchemas } from './function-config.ts'

/** The options of every built-in source, by kind. agent/plugins/open.ts has the matching table of their code. */
export const sourceSchemas = {
  ...functionSourceSchemas,
  ...awsSources,
  function: functionOptionsSchema,
  exec: execOptionsSchema,
  kubernetes: kubernetesOptionsSchema,
  epmd: epmdOptionsSchema,
  rancher: rancherOptionsSchema,
  consul: consulOptionsSchema,
  gossip: gossipOptionsSchema,
  postgres: postgresOptionsSchema,
}
/** The kinds of source that need only HTTP or DNS, so that a serverless discovery function can query them too. */
export type PortableKind = Exclude<keyof typeof functionSourceSchemas | keyof typeof awsSources, 'registry' | 'none'>
/** The kinds of source that an agent can query. */
export type SourceKind = Exclude<keyof typeof sourceSchemas, 'registry' | 'none'>
