// Generates a plain rollcall.yaml from the project's libcluster or dns_cluster config, for a project that is not on Kubernetes or Fly.io.
import { placeholder } from '../../core/config/text/placeholders.ts'
import { type SecretVariable, withSecretVariables } from '../deploy/literal-secrets.ts'
import { configText } from './config-text.ts'
import { CONFIG, type InitOutput } from './output.ts'
import { type Clustering, describeClustering } from './project/clustering.ts'
import { placeholderNotes, secretNotes, section } from './report.ts'
import { type FoundSource, translate } from './strategies/translate.ts'

/** The variables of a source that have no default and are not set. */
export function unsetVariables({ options }: FoundSource, env: NodeJS.ProcessEnv): string[] {
  const names = [...JSON.stringify(options).matchAll(/\$\{(\w+)(?::-)?\}/g)].map(([, name = '']) => name)
  return names.filter((name) => !env[name])
}

/** A config that finds the nodes as the project does. If `init` cannot translate that, the whole source is a placeholder. */
export function sourceFiles(used: Clustering, more: readonly string[], env: NodeJS.ProcessEnv): InitOutput {
  const from = describeClustering(used)
  const { source: translated, warnings = [] } = (used.evidence === 'config' && translate(used)) || {}
  if (translated === undefined) {
    const open = placeholder(`a source from docs/reference/sources.md that replaces ${from}`)
    return {
      files: { [CONFIG]: configText(open, from) },
      notes: [
        ...placeholderNotes({ kind: '', options: {} }, { sources: open }),
        ...section('Check:', more),
        'For the nodes on this machine, run rollcall init local instead.',
      ],
      next: ['rollcall agent'],
    }
  }
  const { source, variables } = withoutLiteralSecrets(translated)
  return {
    files: { [CONFIG]: configText(source, `translated from ${from}`) },
    notes: [
      ...placeholderNotes(source),
      ...secretNotes(variables.map(({ name, path }) => `${name}: the ${String(path.at(-1))} of ${from}`)),
      ...section('Check:', [...warnings, ...more]),
      source.isAnnounced
        ? 'Run a sidecar for each node, with the name and cookie of that node.'
        : 'The controller needs the cookie of the nodes in RELEASE_COOKIE. It must be the same in all builds.',
    ],
    next: [
      ...unsetVariables(source, env).map((name) => `export ${name}=...`),
      source.isAnnounced ? 'RELEASE_NODE=app@10.0.0.5 rollcall agent' : 'rollcall agent',
    ],
  }
}

function withoutLiteralSecrets(source: FoundSource): { source: FoundSource; variables: SecretVariable[] } {
  const { kind, options } = source
  // Whether an option is a secret depends on its place in a config.
  const { raw, variables } = withSecretVariables({ topologies: { app: { sources: [{ [kind]: options }] } } })
  return { source: { ...source, options: raw.topologies.app.sources[0]?.[kind] ?? {} }, variables }
}
