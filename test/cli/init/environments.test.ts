import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { stringify } from 'yaml'
import { blocks, readDocument } from '../../support/documents.ts'
import { bootLinesOf, deployment, GLEAM, init, PHOENIX, REBAR, sourceOf } from './projects.ts'

const flyConfig = (app: string) => `app = "${app}"\n[env]\nDNS_CLUSTER_QUERY = "ams.${app}.internal"\n`
const FLY = { 'fly.toml': flyConfig('shop'), 'fly.staging.toml': flyConfig('shop-staging') }
const composeWith = (networks: object) => ({
  ...PHOENIX,
  'compose.yaml': stringify({ services: { app: { image: 'shop', networks: Object.keys(networks) } }, networks }),
})

describe('rollcall init keeps environments apart on Fly.io', () => {
  it('with a boot name that follows the app, in a file that expands variables', async (t) => {
    for (const [project, place] of [
      [PHOENIX, 'rel/env.sh.eex'],
      [REBAR, 'config/vm.args.src'],
      [GLEAM, 'the script'],
      [{}, 'the script'],
    ] as const) {
      const first = await init(t, { ...project, ...FLY })
      assert.match(bootLinesOf(first), /'boot@\$\{FLY_APP_NAME(:-)?\}-rollcall\.internal'/)
      assert.match(first.output, new RegExp(`lines? to ${place}`))
      assert.match(first.output, /shop in fly\.toml, shop-staging in fly\.staging\.toml/)
    }
  })

  it('with the lines that the guides show', async (t) => {
    const lines = bootLinesOf(await init(t, { ...PHOENIX, ...FLY }))
    assert.ok(blocks(await readDocument('docs/guides/fly.md'), 'sh').includes(lines))
    const general = lines.replace('${FLY_APP_NAME}-rollcall.internal', '${ROLLCALL_CONTROLLER}')
    assert.ok(blocks(await readDocument('docs/guides/controller.md'), 'sh').includes(general))
  })

  it("by using the config of the app in --app, and never another app's query", async (t) => {
    const staging = await init(t, { ...PHOENIX, ...FLY }, { flag: 'shop-staging' })
    assert.deepEqual(sourceOf(staging), { dns: { query: 'ams.shop-staging.internal' } })
    assert.match(staging.next.at(-1), /--app shop-staging --config fly\.staging\.toml$/)
    const review = await init(t, { ...PHOENIX, ...FLY }, { flag: 'shop-review' })
    assert.deepEqual(sourceOf(review), { dns: { query: 'shop-review.internal' } })
  })

  it("by putting a kept name into the app's secrets", async (t) => {
    const { files } = await init(t, PHOENIX, { place: 'fly', flag: 'old' })
    const first = await init(t, { ...PHOENIX, ...FLY, ...files })
    assert.match(bootLinesOf(first), /'boot@\$\{ROLLCALL_CONTROLLER\}\.internal'/)
    assert.match(first.next.at(-1), /^fly secrets set .* ROLLCALL_CONTROLLER=old-rollcall --app shop /)
  })

  it('by asking to remove a literal boot name, but not its own lines', async (t) => {
    const withNodes = (nodes: string) =>
      init(t, { ...PHOENIX, ...FLY, 'rel/vm.args.eex': `-kernel sync_nodes_optional "[${nodes}]"` })
    const literal = await withNodes("'boot@shop-rollcall.internal'")
    assert.match(literal.output, /Remove the boot call in rel\/vm\.args\.eex/)
    const updated = await init(t, { ...PHOENIX, ...FLY, 'rel/env.sh.eex': bootLinesOf(literal) })
    assert.doesNotMatch(updated.output, /Remove the boot call|already has/)
    const mixed = await withNodes("'db@a.io','boot@shop-rollcall.internal'")
    assert.match(mixed.output, /Remove the boot call[^]*already has sync_nodes[^]*flags in rel\/env\.sh\.eex/)
  })

  it('and does not take its own lines for a condition on the node name', async (t) => {
    const script = `export RELEASE_NODE=shop@$FLY_PRIVATE_IP\n${bootLinesOf(await init(t, { ...PHOENIX, ...FLY }))}`
    assert.doesNotMatch((await init(t, { ...PHOENIX, ...FLY, 'rel/env.sh.eex': script })).output, /has conditions/)
  })
})

describe("rollcall init takes the controller's name from a variable", () => {
  it('in Kubernetes, if environments can share a namespace or the user has chosen the name', async (t) => {
    const project = { ...PHOENIX, 'app.yaml': deployment('shop') }
    for (const [more, flag] of [
      [{ 'kustomization.yaml': 'nameSuffix: -staging\nresources: [app.yaml]' }, 'shop'],
      [{ 'staging.yaml': deployment('shop-staging', '{ name: PHX_HOST }') }, 'shop'],
      [{}, 'shop-staging'],
    ] as const) {
      const first = await init(t, { ...project, ...more }, { flag })
      assert.doesNotMatch(bootLinesOf(first), /shop/)
      assert.ok(first.output.includes(`ROLLCALL_CONTROLLER=${flag}-rollcall `))
    }
    assert.match(bootLinesOf(await init(t, project, { flag: 'shop' })), /'boot@shop-rollcall-0\.shop-rollcall'/)
  })

  it('in Compose, on a network that other projects can use or if the user has chosen the name', async (t) => {
    for (const [mesh, flag, isGlobal] of [
      [{ external: true }, 'shop', true],
      [{ name: 'mesh' }, 'shop', true],
      [null, 'shop-staging', false],
    ] as const) {
      const first = await init(t, composeWith({ mesh }), { flag })
      assert.match(bootLinesOf(first), /'boot@\$\{ROLLCALL_CONTROLLER\}'/)
      assert.ok(first.output.includes(`\n        ROLLCALL_CONTROLLER: ${flag}-rollcall\n`))
      assert.equal(first.output.includes('Other Compose projects can use the network mesh'), isGlobal)
    }
    for (const own of [null, { external: false }, { name: '${COMPOSE_PROJECT_NAME}-mesh' }]) {
      const first = await init(t, composeWith({ proxy: { name: 'proxy' }, own }))
      assert.match(bootLinesOf(first), /'boot@shop-rollcall'/)
    }
  })
})
