import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { runCli, temporaryDirectory } from '../../support/cli-process.ts'

const NODES = 'topologies:\n  web:\n    sources:\n      - static:\n          nodes:'

async function runInSmallHeap(t: TestContext, args: string[], files: Record<string, string>, heapMb = 512) {
  const directory = await temporaryDirectory(files)
  t.after(() => directory.remove())
  return await runCli(args, { cwd: directory.path, env: { NODE_OPTIONS: `--max-old-space-size=${heapMb}` } })
}

const REFUSED: Readonly<Record<string, readonly [text: string, reason: RegExp]>> = {
  'open brackets': ['['.repeat(4_000_000), /more than 300000 values/],
  'a list of letters': [`${NODES} [${'a,'.repeat(2_000_000)}]`, /more than 300000 values/],
  'closing brackets': [']'.repeat(4_000_000), /more than 1000000 keys, values/],
  'a syntax error in every two characters': [`a: "${'\\q'.repeat(2_000_000)}"`, /unknown escape/],
  'closing brackets just under the limit of tokens': [']'.repeat(999_000), /unexpected characters/],
  'commas just under the limit of values': [`a: [${','.repeat(299_000)}]`, /unexpected characters/],
  'many keys': [Array.from({ length: 200_000 }, (_, index) => `k${index}: 1\n`).join(''), /topologies/],
  'merge keys': [
    `x-a: &a {${Array.from({ length: 20_000 }, (_, index) => `k${index}`).join()}}\nx-b: [${'{<<: *a},'.repeat(20_000)}]`,
    /more than 300000 values/,
  ],
  'more wrong names than can be checked': [`${NODES} [${'a,'.repeat(200_000)}]`, /Too many values are wrong/],
}

for (const [what, [text, reason]] of Object.entries(REFUSED)) {
  test(`a config of ${what} is rejected in a heap of 512 MB`, async (t) => {
    const { code, stderr } = await runInSmallHeap(t, ['config'], { 'rollcall.yaml': text })
    assert.match(stderr, reason)
    assert.equal(code, 2)
  })
}

// docs/reference/configuration.md#size states these heaps. The peak is in the yaml library, which keeps the tokens of
// the whole document while it builds the document's nodes.
for (const { length, heapMb } of [
  { length: 10_000, heapMb: 128 },
  { length: 50_000, heapMb: 384 },
]) {
  test(`a config of ${length} nodes with meta loads in a heap of ${heapMb} MB`, async (t) => {
    const nodes = Array.from(
      { length },
      (_, index) => `\n          - { node: app${index}@10.0.0.1, meta: { zone: eu, role: api } }`,
    )
    const files = { 'rollcall.yaml': NODES + nodes.join('') }
    const { code, stdout, stderr } = await runInSmallHeap(t, ['config'], files, heapMb)
    assert.deepEqual([code, stderr], [0, ''])
    assert.ok(stdout.includes(`app${length - 1}@10.0.0.1`))
  })
}

test('a config of nested lists just under the limit of values loads in a heap of 512 MB', async (t) => {
  const lists = `\n- ${'[ '.repeat(49)}${' ]'.repeat(49)}`.repeat(5_990)
  const { code, stderr } = await runInSmallHeap(t, ['config'], { 'rollcall.yaml': `${NODES} [a@h]\nx-lists:${lists}` })
  assert.deepEqual([code, stderr], [0, ''])
})

test('init skips a manifest of open brackets in a heap of 512 MB, and names it', async (t) => {
  const files = { 'app.yaml': `kind: Deployment\nspec: ${'['.repeat(1_000_000)}` }
  const { stdout, stderr } = await runInSmallHeap(t, ['init', 'kubernetes'], files)
  assert.match(stdout + stderr, /app\.yaml.* more than 300000 values/)
})
