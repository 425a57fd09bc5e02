import assert from 'node:assert/strict'
import { test } from 'node:test'
import { blocks, readDocument } from '../../support/documents.ts'
import { namingScript, workerNotes } from './machines.ts'
import { deployment, init, PHOENIX } from './projects.ts'

const ENV = 'rel/env.sh.eex'
const COMPOSE = { 'compose.yaml': 'services: { app: { image: shop } }' }
const namedAfter = (host: string) =>
  `export RELEASE_DISTRIBUTION=name\nexport RELEASE_NODE="<%= @release.name %>@${host}"\n`

test('docs/guides/node-names.md has the lines that init prints', async (t) => {
  const page = await readDocument('docs/guides/node-names.md')
  assert.equal(blocks(page, 'sh').join(''), namingScript(await workerNotes(t, PHOENIX)))
})

test("init reads its own lines, and those of older releases, as the machine's address", async (t) => {
  const printed = namingScript(await workerNotes(t, PHOENIX))
  const older = namedAfter("$(hostname -i | grep -oE '[0-9]+([.][0-9]+){3}' | head -n1)")
  const fly = { 'fly.toml': 'app = "shop"', Dockerfile: 'ENV ERL_AFLAGS="-proto_dist inet6_tcp"' }
  for (const script of [printed, printed.replaceAll(/^/gm, '  '), older]) {
    for (const platform of [COMPOSE, fly, { 'app.yaml': deployment('shop') }]) {
      const expected = await init(t, { ...PHOENIX, ...platform, [ENV]: namedAfter('$POD_IP') })
      const { files, output } = await init(t, { ...PHOENIX, ...platform, [ENV]: script })
      assert.equal(output, expected.output)
      assert.deepEqual(files, expected.files)
    }
    const again = await workerNotes(t, { ...PHOENIX, [ENV]: script, 'rel/vm.args.eex': '-proto_dist inet_tcp' })
    assert.doesNotMatch(again, /RELEASE_NODE|disagrees/)
  }
})

test("init still reads the project's own flags beside those lines", async (t) => {
  const flag = 'export ERL_AFLAGS="${ERL_AFLAGS:-} -proto_dist inet6_tcp"\n'
  const script = flag + namingScript(await workerNotes(t, PHOENIX))
  assert.match((await init(t, { ...PHOENIX, ...COMPOSE, [ENV]: script })).output, /The nodes use IPv6/)
})
