import assert from 'node:assert/strict'
import { type TestContext } from 'node:test'
import { runCli, temporaryDirectory } from '../../support/cli-process.ts'
import { itInFullRun, itInFullRunOr } from '../../support/suites.ts'

const NODES = 'auth: local\ntopologies:\n  web:\n    sources:\n      - static:\n          nodes:'

async function runInSmallHeap(t: TestContext, args: string[], files: Record<string, string>, heapMb = 512) {
  const directory = await temporaryDirectory(files)
  t.after(() => directory.remove())
  return await runCli(args, { cwd: directory.path, env: { NODE_OPTIONS: `--max-old-space-size=${heapMb}` } })
}

itInFullRun('a config of 200,000 wrong names is rejected with the first of them, in a heap of 512 MB', async (t) => {
  const files = { 'rollcall.yaml': `${NODES} [${'a,'.repeat(200_000)}]` }
  const { code, stderr } = await runInSmallHeap(t, ['config'], files)
  assert.match(stderr, /nodes\[0\]: expected a node name/)
  assert.equal(code, 2)
})

// docs/reference/configuration.md#size states these heaps. The peak is in the yaml library, which keeps the tokens of
// the whole document while it builds the document's nodes.
for (const { length, heapMb } of [
  { length: 10_000, heapMb: 128 },
  { length: 50_000, heapMb: 384 },
]) {
  itInFullRunOr(length === 10_000)(
    `a config of ${length} nodes with meta loads in a heap of ${heapMb} MB`,
    async (t) => {
      const nodes = Array.from(
        { length },
        (_, index) => `\n          - { node: app${index}@10.0.0.1, meta: { zone: eu, role: api } }`,
      )
      const files = { 'rollcall.yaml': NODES + nodes.join('') }
      const { code, stdout, stderr } = await runInSmallHeap(t, ['config'], files, heapMb)
      assert.deepEqual([code, stderr], [0, ''])
      assert.ok(stdout.includes(`app${length - 1}@10.0.0.1`))
    },
  )
}
