// Derives least-privilege IAM statements from the sources in a config.
import type { DeployedSource } from '../../cli/deploy/index.ts'

/** An IAM policy statement that allows actions. */
export interface Statement {
  readonly Effect: 'Allow'
  readonly Action: readonly string[]
  readonly Resource: '*'
  readonly Condition?: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>>
}

/**
 * Returns exactly the permissions that the sources need. DNS needs none. These EC2 and Cloud Map actions do not support resource-level
 * permissions, so conditions limit them to the configured regions and service names.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_awscloudmap.html
 */
export function permissionsOf(sources: readonly DeployedSource[], region: string): Statement[] {
  return [
    ...statement(sources, 'ec2', {
      actions: ['ec2:DescribeInstances'],
      keys: { 'ec2:Region': ({ options }) => options.region ?? region },
    }),
    ...statement(sources, 'cloudmap', {
      actions: ['servicediscovery:DiscoverInstances', 'servicediscovery:DiscoverInstancesRevision'],
      keys: {
        'servicediscovery:NamespaceName': ({ options }) => options.namespace,
        'servicediscovery:ServiceName': ({ options }) => options.service,
      },
    }),
  ]
}

interface Allowed {
  readonly actions: readonly string[]
  readonly keys: Readonly<Record<string, (source: DeployedSource) => unknown>>
}

/** Makes one statement for all sources of a kind. It allows every combination of their values. */
function statement(sources: readonly DeployedSource[], kind: string, { actions, keys }: Allowed): Statement[] {
  const ofKind = sources.filter((source) => source.kind === kind)
  if (ofKind.length === 0) return []
  const values = Object.entries(keys).map(([key, valueOf]) => {
    const found = ofKind.map((source) => String(valueOf(source)))
    // The template must not contain the value of a variable, so the policy allows any value there.
    return [
      key,
      [...new Set(found.map((value) => (hasVariable(value) ? '*' : escapeWildcards(value))))].toSorted(),
    ] as const
  })
  return [{ Effect: 'Allow', Action: actions, Resource: '*', Condition: { StringLike: Object.fromEntries(values) } }]
}

function hasVariable(value: string): boolean {
  // The CDK's own references look similar, but contain a bracket: ${Token[AWS.Region.4]}.
  return /\$\{\w+\}/.test(value)
}

/** Escapes the wildcards of a value for StringLike. */
function escapeWildcards(value: string): string {
  return /\$\{Token\[/.test(value) ? value : value.replaceAll(/[*?$]/g, '${$&}')
}
