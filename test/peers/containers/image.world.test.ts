import assert from 'node:assert/strict'
import { mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { copyClone } from '../../package/clone.ts'
import { runCli } from '../../support/cli-process.ts'
import { missingReleases } from '../../support/otp.ts'
import { ELIXIR_OTP } from '../elixir/releases.ts'
import { type Container, ownerOf, startContainer } from './container.ts'
import { type BuiltImage, createImageStore, type ImageStore, missingContainers } from './images.ts'
import { createDockerNetwork } from './network.ts'
import { untilFullMesh, untilStatusCounts, withShortName } from './replicas.ts'
import { releaseShop, writeShop } from './shop.ts'

const env = { RELEASE_COOKIE: 'OFTHEIMAGE' }
const CONFIG = `
distribution:
  beam: { mode: controller, cookie: "\${RELEASE_COOKIE}" }
agent: { state: /var/lib/rollcall/state.json }
topologies:
  shop:
    sources:
      - dns: { query: shop }
`

describe('an image of rollcall', { skip: missingContainers() || missingReleases([ELIXIR_OTP]) }, () => {
  let store: ImageStore
  let project = ''
  let shop: BuiltImage
  before(async () => {
    store = await createImageStore()
    project = join(store.directory, 'shop')
    await writeShop(project)
    await releaseShop(project)
    shop = await store.build(project)
  })
  after(() => store?.remove())

  /** Runs the image with a mounted config and a new volume, beside three nodes. It must also save its state, and exit with 0 on SIGTERM. */
  async function assertRunsController(t: TestContext, image: BuiltImage): Promise<void> {
    const volume = await mkdtemp(join(store.directory, 'volume-'))
    const config = `${volume}.yaml`
    await writeFile(config, CONFIG)
    const network = createDockerNetwork('backend', 'recursive')
    const containers: Container[] = []
    t.after(async () => {
      await Promise.all(containers.map((container) => container.kill()))
      network.remove()
    })
    for (const name of ['one', 'two', 'three']) {
      containers.push(await startContainer(shop, { name, network, aliases: ['shop'], env }))
    }
    const replicas = containers.map(withShortName)
    const mounts = { '/etc/rollcall/rollcall.yaml': config, '/var/lib/rollcall': volume }
    const controller = await startContainer(image, { name: 'rollcall', network, env, mounts })
    containers.push(controller)

    await untilStatusCounts(controller, 3)
    await untilFullMesh(replicas, () => controller.lines.join('\n'))
    assert.deepEqual(await ownerOf(controller), { uids: [1000], gids: [1000] })
    assert.equal(await controller.stop(), 0)
    const state = await readFile(join(volume, 'state.json'), 'utf8')
    for (const { node } of replicas) assert.ok(state.includes(node), state)
  }

  it('connects real nodes as a non-root user, if it is built from infra/docker', async (t) => {
    const clone = join(store.directory, 'clone')
    await copyClone(clone)
    await assertRunsController(t, await store.build(clone, 'infra/docker/Dockerfile'))
  })

  it('connects real nodes as a non-root user, if it is built from the Dockerfile of init kubernetes', async (t) => {
    const { code, stderr } = await runCli(['init', 'kubernetes', '--app', 'shop'], { cwd: project })
    assert.equal(code, 0, stderr)
    await assertRunsController(t, await store.build(join(project, 'rollcall')))
  })
})
