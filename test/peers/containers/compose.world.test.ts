// Runs the files of `rollcall init compose` unchanged, with real images and releases on a stand-in for the Docker engine.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { missingReleases } from '../../support/otp.ts'
import { ELIXIR_OTP } from '../elixir/releases.ts'
import { readComposeConfig } from './compose-config.ts'
import { type Container, ownerOf } from './container.ts'
import type { Zone } from './docker-dns.ts'
import { createEngine, type Engine } from './engine.ts'
import { followInit } from './follow-init.ts'
import { createImageStore, type ImageStore, missingContainers } from './images.ts'
import {
  assertJoinedAtBoot,
  assertLastJoinedAtBoot,
  type Replica,
  untilFullMesh,
  untilStatus,
  untilStatusCounts,
  withLongName,
  withShortName,
} from './replicas.ts'
import { LONG_NAMES, releaseShop, writeShop } from './shop.ts'

const CONTROLLER = 'shop-rollcall'
const skip = missingContainers() || missingReleases([ELIXIR_OTP], 'docker-compose', 'openssl')

describe('a Compose project after rollcall init', { skip }, () => {
  let store: ImageStore
  before(async () => {
    store = await createImageStore()
  })
  after(() => store?.remove())

  async function build(name: string, upstream: Zone['upstream'], files = {}, flags = []): Promise<Engine> {
    const directory = join(store.directory, name)
    await writeShop(directory, files)
    await followInit(directory, flags)
    await releaseShop(directory)
    return await createEngine(await readComposeConfig(directory), { store, upstream })
  }

  // In both suites, each test continues with the containers of the one before it.
  describe('with the default node names, on a host with systemd-resolved', () => {
    let engine: Engine
    const replicas = () => engine.containers('shop').map(withShortName)
    before(async () => {
      engine = await build('short', 'systemd-resolved')
    })
    after(() => engine?.down())

    it('has a healthy controller with uid 1000 before any replica runs', async () => {
      await engine.scale(CONTROLLER, 1)
      await engine.healthy(CONTROLLER)
      assert.deepEqual(await ownerOf(controllerOf(engine)), { uids: [1000], gids: [1000] })
    })

    it('joins three replicas before their applications start, so they elect one leader', async () => {
      await engine.up()
      assert.equal(replicas().length, 3)
      await assertJoinedAtBoot(replicas())
      await untilSettled(engine, replicas())
    })

    it('scales to five, with the same leader', async () => {
      await engine.scale('shop', 5)
      await assertJoinedAtBoot(replicas())
      await untilSettled(engine, replicas())
    })

    it('scales back to two, and the status passes without the stopped replicas', async () => {
      await engine.scale('shop', 2)
      await untilSettled(engine, replicas())
    })

    it('joins a replica without the boot flags, at the address of a stopped one', async () => {
      await engine.scale('shop', 3, { RELEASE_VM_ARGS: '/dev/null' })
      await untilSettled(engine, replicas())
    })

    it('ends the controller with exit code 0 on SIGTERM, and the replicas stay connected', async () => {
      assert.equal(await controllerOf(engine).stop(), 0)
      await engine.scale(CONTROLLER, 0)
      await untilFullMesh(replicas(), engine.logs)
    })

    it('joins the next replica at boot through a new container of the controller', async () => {
      await engine.scale(CONTROLLER, 1)
      await engine.healthy(CONTROLLER)
      await engine.scale('shop', 4)
      await assertLastJoinedAtBoot(replicas())
      await untilSettled(engine, replicas())
    })

    it('keeps the state on the volume: a new container knows the nodes that DNS no longer lists', async () => {
      const names = replicas().map(({ node }) => node)
      await engine.scale(CONTROLLER, 0)
      await engine.scale('shop', 0)
      await engine.scale(CONTROLLER, 1)
      await untilStatus(controllerOf(engine), ({ output }) => names.every((name) => output.includes(name)))
    })

    it('elects one leader among new replicas, although the state has other nodes at their addresses', async () => {
      await engine.up()
      await assertJoinedAtBoot(replicas())
      await untilFullMesh(replicas(), engine.logs)
    })
  })

  describe('with nodes named after their addresses, on a host with a recursive resolver', () => {
    let engine: Engine
    const replicas = () => engine.containers('shop').map(withLongName)
    before(async () => {
      engine = await build('long', 'recursive', { 'rel/env.sh.eex': LONG_NAMES }, ['--names', 'long'])
    })
    after(() => engine?.down())

    it("joins three replicas at boot, through the controller's dotted alias", async () => {
      await engine.up()
      await assertJoinedAtBoot(replicas())
      await untilSettled(engine, replicas())
    })

    it('joins a replica at boot that has the name of a stopped one', async () => {
      const stopped = replicas().at(-1)
      await engine.scale('shop', 2)
      await engine.scale('shop', 3)
      assert.equal(replicas().at(-1)?.node, stopped?.node)
      await assertLastJoinedAtBoot(replicas())
    })

    it('forgets a stopped replica, although the first lookup was an NXDOMAIN with a long TTL', async () => {
      await engine.scale('shop', 2)
      await untilSettled(engine, replicas())
    })
  })
})

function controllerOf(engine: Engine): Container {
  return engine.containers(CONTROLLER)[0] ?? assert.fail('The controller has no container.')
}

async function untilSettled(engine: Engine, replicas: readonly Replica[]): Promise<void> {
  await untilFullMesh(replicas, engine.logs)
  await untilStatusCounts(controllerOf(engine), replicas.length)
}
