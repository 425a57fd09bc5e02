// Runs the files of `rollcall init compose` unchanged, with the commands that it prints, on a real Docker engine. A
// boot takes minutes, so the tests share one guest, and each continues where the last one ended.
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { missingReleases } from '../../support/otp.ts'
import { ELIXIR_OTP } from '../elixir/releases.ts'
import { missingGuest } from '../guest/guest.ts'
import { type DockerProject, startDockerProject } from './docker-project.ts'

const CONTROLLER = 'shop-shop-rollcall-1'
const STATE = '/var/lib/docker/volumes/shop_shop-rollcall/_data/state.json'
// `bin/shop rpc` would boot another node for each call, which is slow under emulation.
const LIST_NODES = '/app/erts-*/bin/erl_call -sname shop -c "$RELEASE_COOKIE" -a "erlang nodes"'
const skip = missingGuest() || missingReleases([ELIXIR_OTP], 'openssl')

let project: DockerProject

const nodeOf = (id: string) => `shop@${id}`
const nodesIn = (text: string) => [...new Set(text.match(/shop@\w+/g))].sort()

/** The short IDs of the running replicas, newest first. They are also their host names. */
async function listReplicas(): Promise<string[]> {
  const ids = await project.run('docker ps --quiet --filter label=com.docker.compose.service=shop')
  return ids.split('\n')
}

/** Waits until the application has started in this run of a container. Returns the peers that it had then. */
async function peersAtStart(id: string): Promise<string[]> {
  const since = await project.run(`docker inspect --format '{{.State.StartedAt}}' ${id}`)
  let line = ''
  await project.eventually(async () => {
    line = await project.run(`docker logs --since ${since} ${id} | grep '^@start '`)
  })
  return nodesIn(line)
}

/** Waits until each of `count` replicas has exactly the others as peers, and the printed status command agrees. */
async function untilConnected(count: number): Promise<void> {
  const ids = await listReplicas()
  assert.equal(ids.length, count)
  await project.eventually(async () => {
    for (const id of ids) {
      const others = ids.filter((other) => other !== id).map(nodeOf)
      assert.deepEqual(nodesIn(await project.run(`docker exec ${id} sh -c '${LIST_NODES}'`)), others.sort())
    }
  })
  await project.eventually(async () => {
    const status = await project.run(project.commands[1])
    assert.match(status, new RegExp(` ${count} of ${count} nodes.*dns +${count} members, complete`, 's'))
  })
}

describe('a Compose project after rollcall init, on a Docker engine', { skip }, () => {
  const cleanUps: (() => unknown)[] = []
  before(async () => {
    project = await startDockerProject((cleanUp) => cleanUps.unshift(cleanUp))
    assert.equal(project.commands.length, 2, 'init must print one command that starts, and one that checks.')
    await project.run(project.commands[0])
  })
  after(async () => {
    for (const cleanUp of cleanUps) await cleanUp()
  })

  it("starts the replicas only after the result of the controller's health check", async () => {
    const filters = '--since 0 --until 0s --filter event=start --filter event=health_status'
    const events = await project.run(`docker events ${filters} --format '{{.Actor.Attributes.name}} {{.Action}}'`)
    // On a busy machine, the first result can be `unhealthy`. The replicas then start too.
    assert.match(events, new RegExp(`^${CONTROLLER} start\n${CONTROLLER} health_status.*shop-shop-1 start`, 's'))
  })

  it('has a healthy controller', async () => {
    await project.eventually(async () => {
      assert.equal(await project.run(`docker inspect --format '{{.State.Health.Status}}' ${CONTROLLER}`), 'healthy')
    })
  })

  it("connects the three replicas that Docker's DNS lists", async () => {
    await untilConnected(3)
  })

  it('writes the state to the new volume as uid 1000', async () => {
    const nodes = (await listReplicas()).map(nodeOf).sort()
    await project.eventually(async () => assert.deepEqual(nodesIn(await project.run(`cat ${STATE}`)), nodes))
    assert.equal(await project.run(`stat --format %u:%g ${STATE}`), '1000:1000')
  })

  it('scales to four, and the new replica has its peers before its application starts', async () => {
    const nodes = (await listReplicas()).map(nodeOf).sort()
    await project.run('docker compose up --detach --scale shop=4')
    const [newest] = await listReplicas()
    assert.deepEqual(await peersAtStart(newest), nodes)
    await untilConnected(4)
  })

  it('scales to two, and the status passes without the stopped replicas', async () => {
    await project.run('docker compose up --detach --scale shop=2')
    await untilConnected(2)
  })

  it('connects the replicas again after a restart of the engine', async () => {
    await project.run('systemctl restart docker')
    await untilConnected(2)
  })

  it('connects replicas that the engine has restarted before the controller, despite depends_on', async () => {
    await project.run(`docker stop ${CONTROLLER}; systemctl restart docker`)
    for (const id of await listReplicas()) assert.deepEqual(await peersAtStart(id), [])
    await project.run(`docker start ${CONTROLLER}`)
    await untilConnected(2)
  })
})
