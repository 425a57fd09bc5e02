// The project `shop` after `rollcall init`, on the real Docker engine of a guest. The guest reaches no registry, so it
// builds the stand-in for the base images, whose npm has rollcall's dependencies in its cache.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork } from '../../support/namespaces.ts'
import { until } from '../../support/until.ts'
import { GUEST_HANG_MS, startGuest } from '../guest/guest.ts'
import { BASE_IMAGES, cacheDependencies, writeBaseContext } from './base-image.ts'
import { dockerCommandsOf, followInit } from './follow-init.ts'
import { releaseShop, writeShop } from './shop.ts'

export interface DockerProject {
  /** The `docker compose` commands that `init` has printed. */
  readonly commands: readonly string[]
  /** Runs a shell script in the project's directory in the guest, and returns its output. */
  run(script: string): Promise<string>
  /** Repeats `check` until it does not throw. The error of a timeout has the logs of all containers. */
  eventually(check: () => Promise<void>): Promise<void>
}

const FILES = {
  '.dockerignore': '.env\nrollcall\nnode_modules\n',
  // Under emulation, a boot call can take longer than the default of 7 s.
  'compose.yaml': `services:
  shop:
    build: .
    restart: unless-stopped
    environment:
      ERL_AFLAGS: -kernel net_setuptime 120
    deploy:
      replicas: 3
`,
}
// With Debian's limit of a billion open files, each node would allocate 1.5 GB for its port table.
const DAEMON = { 'default-ulimits': { nofile: { Name: 'nofile', Soft: 65_536, Hard: 65_536 } } }

/** Follows `init` up to its first `docker` command, and boots the guest. `defer` gets each cleanup. */
export async function startDockerProject(defer: (cleanUp: () => unknown) => void): Promise<DockerProject> {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-guest-'))
  defer(() => rm(directory, { recursive: true, force: true }))
  const shop = join(directory, 'shop')
  await writeShop(shop, FILES)
  const commands = dockerCommandsOf(await followInit(shop))
  await releaseShop(shop)

  const base = join(directory, 'base')
  const [tarball = assert.fail('init wrote no tarball.')] = globSync(join(shop, 'rollcall/*.tgz'))
  await writeBaseContext(base)
  await cacheDependencies(base, tarball)

  const network = createNetwork(1)
  defer(() => network.remove())
  const guest = await startGuest({ directory, network, copies: { '/srv/base': base, '/srv/shop': shop } })
  defer(() => guest.stop())
  await guest.write('/etc/docker/daemon.json', JSON.stringify(DAEMON))
  await guest.run(`docker build ${BASE_IMAGES.map((name) => `--tag=${name}`).join(' ')} /srv/base`)

  const run = (script: string) => guest.run(`cd /srv/shop; ${script}`)

  async function eventually(check: () => Promise<void>): Promise<void> {
    const passes = () => check().then(() => true)
    try {
      await until('the check to pass', passes, { timeoutMs: GUEST_HANG_MS, intervalMs: 5_000 })
    } catch (cause) {
      throw new Error(`The check kept failing.\n${await run('docker compose logs --tail 40')}`, { cause })
    }
  }

  return { commands, run, eventually }
}
