// Passes each --source line of the migration guide through a shell to `rollcall init`, and loads the config.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { parse } from 'yaml'
import { readConfig } from '../../../agent/config/read.ts'
import { runCli } from '../../support/cli-process.ts'
import { readDocument } from '../../support/documents.ts'
import { directoryWith } from '../set-up.ts'
import { init, PHOENIX, sourceOf } from './projects.ts'

const STRATEGIES = [
  ['Epmd', 'LocalEpmd', 'ErlangHosts', 'DNSPoll', 'Gossip', 'Rancher'],
  ['Kubernetes', 'Kubernetes.DNS', 'Kubernetes.DNSSRV'],
  ['dns_cluster', 'nessie_cluster', 'gen_cluster, `static`', 'gen_cluster, `epmd_all`', 'gen_cluster, `dns`'],
].flat()
const ENV = { RELEASE_COOKIE: 'c', DNS_CLUSTER_QUERY: 'shop.test', GOSSIP_SECRET: 's', DATABASE_URL: 'postgres://db/a' }

const page = await readDocument('docs/guides/migrating.md')
const rows = Array.from(page.matchAll(/^\| (.+?) \| `(--source .+?)` \|/gm), ([, strategy, line]) => ({
  strategy,
  line,
}))

describe('the --source lines in docs/guides/migrating.md', () => {
  it('cover each strategy, without a basename', () => {
    const covered = rows.map(({ strategy }) => strategy.replace(/^libcluster, /, ''))
    assert.deepEqual(
      STRATEGIES.filter((each) => !covered.includes(each)),
      [],
    )
    assert.doesNotMatch(rows.map(({ line }) => line).join(), /basename/)
  })

  for (const { strategy, line } of rows) {
    it(`give a valid config for ${strategy}`, async (t) => {
      const args = execFileSync('sh', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' }).split('\0', 2)
      const cwd = await directoryWith(t, PHOENIX)
      const { code, stderr } = await runCli(['init', ...args], { cwd })
      assert.equal(code, 0, stderr)
      const { topologies, distribution } = await readConfig(join(cwd, 'rollcall.yaml'), ENV)
      assert.deepEqual([topologies.app.sources[0].kind], Object.keys(parse(args[1])))
      assert.equal(distribution.beam.mode, /Gossip|postgres/.test(strategy) ? 'sidecar' : 'controller')
      if (!strategy.includes('Kubernetes')) return
      const deployed = await init(t, PHOENIX, { place: 'kubernetes', namespace: 'shop', sources: [args[1]] })
      assert.deepEqual(sourceOf(deployed), parse(args[1]))
      assert.equal(deployed.config().topologies.app.sources.length, 1)
    })
  }
})
