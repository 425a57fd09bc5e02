import assert from 'node:assert/strict'
import { serveHealth } from '../../../agent/server/http.ts'
import { plan } from '../../../core/plan/plan.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { complete, createFakeView } from '../../support/fakes.ts'

/** What a running agent serves, as lines: its paths, and its metrics with their types and labels. */
export async function agentLines(): Promise<{ paths: string[]; metrics: string[] }> {
  const observations = ['dns', 'ec2'].map((source) => complete(source, 1_000, ['b@10.0.0.2']))
  const web = { sources: ['dns', 'ec2'], intervalMs: 5_000, policy: defaultPolicy, observations }
  const decided = plan(undefined, { self: 'a@10.0.0.1', now: 2_000, links: [], topologies: { web } })
  const view = createFakeView({ plan: () => decided, dialFailures: () => new Map([['timeout', 1]]) })
  const ending = new AbortController()
  const { url, closed } = await serveHealth('127.0.0.1:0', { view, signal: ending.signal })
  try {
    const text = await (await fetch(`${url}/metrics`)).text()
    const { detail } = (await (await fetch(`${url}/no-such-path`)).json()) as { detail: string }
    const [, paths = assert.fail(`expected a list of all paths, got ${detail}`)] =
      /Use one of (.*)\.$/.exec(detail) ?? []
    return { paths: paths.split(', ').map((path) => `agent GET ${path}`), metrics: metricLines(text) }
  } finally {
    ending.abort()
    await closed
  }
}

function metricLines(text: string): string[] {
  const types = [...text.matchAll(/^# TYPE (\S+ \S+)/gm)].map(([, type = '']) => type)
  const labels = [...text.matchAll(/^(\w+)\{(.*)\} /gm)].flatMap(([, name, pairs = '']) =>
    [...pairs.matchAll(/(\w+)="/g)].map(([, label]) => `${name} ${label}=`),
  )
  return [...types, ...labels]
}
