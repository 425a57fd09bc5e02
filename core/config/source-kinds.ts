// The list of built-in sources. Each is declared in its own file in core/sources/, and agent/plugins/open.ts loads its I/O, which the core may not
// import. The schemas and the descriptions are two tables, because a bundle that has one entry of a table has all of it.
import { awsSources } from '../sources/aws-sources.ts'
import { describeCloudmap } from '../sources/cloudmap.ts'
import { describeConsul, consulOptionsSchema } from '../sources/consul.ts'
import type { SourceDescription } from '../sources/description.ts'
import { describeDns } from '../sources/dns.ts'
import { describeEc2 } from '../sources/ec2.ts'
import { describeEpmd, epmdOptionsSchema } from '../sources/epmd.ts'
import { describeExec, execOptionsSchema } from '../sources/exec.ts'
import { describeFunction, functionOptionsSchema } from '../sources/function.ts'
import { describeGossip, gossipOptionsSchema } from '../sources/gossip.ts'
import { describeHttp } from '../sources/http.ts'
import { describeKubernetes, kubernetesOptionsSchema } from '../sources/kubernetes.ts'
import { describePostgres, postgresOptionsSchema } from '../sources/postgres.ts'
import { describeRancher, rancherOptionsSchema } from '../sources/rancher.ts'
import { describeRegistry } from '../sources/registry.ts'
import { describeNone, describeStatic } from '../sources/static.ts'
import { functionSourceSchemas } from './function-config.ts'

/** The options of every built-in source, by kind. */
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

/** Describes every built-in source, by kind. */
export function describeSources(): Readonly<Record<keyof typeof sourceSchemas, SourceDescription>> {
  return {
    static: describeStatic(),
    dns: describeDns(),
    http: describeHttp(),
    registry: describeRegistry(),
    none: describeNone(),
    ec2: describeEc2(),
    cloudmap: describeCloudmap(),
    function: describeFunction(),
    exec: describeExec(),
    kubernetes: describeKubernetes(),
    epmd: describeEpmd(),
    rancher: describeRancher(),
    consul: describeConsul(),
    gossip: describeGossip(),
    postgres: describePostgres(),
  }
}

/** The kinds of source that a Worker can query. */
export type EdgeKind = Exclude<keyof typeof functionSourceSchemas, 'registry' | 'none'>
/** The kinds of source that need only HTTP or DNS, so that a serverless discovery function can query them too. */
export type PortableKind = EdgeKind | keyof typeof awsSources
/** The kinds of source that an agent can query. */
export type SourceKind = Exclude<keyof typeof sourceSchemas, 'registry' | 'none'>
