// The units in infra/systemd/ under real systemd, installed from the package with the guides' commands. A boot takes
// minutes, so the tests share one guest, and each continues where the last one ended.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { after, before, describe, it } from 'node:test'
import { blocks, PLACEHOLDER, readDocument } from '../../support/documents.ts'
import { missingPrograms } from '../../support/programs.ts'
import { type Guest, missingGuest } from '../guest/guest.ts'
import { APP, BOOT, type Cluster, COOKIE, startCluster } from './cluster.ts'

type Role = 'controller' | 'sidecar'

const CONFIG = '/etc/rollcall/rollcall.yaml'
const ENVIRONMENT = '/etc/rollcall/environment'
const UNITS = '/etc/systemd/system'
const BROKEN = 'topologies: { web: { sources: [{ misspelt: {} }] } }\n'

let cluster: Cluster
let guest: Guest

/** The first code block of a guide that contains `text`. */
async function blockOf(guide: string, text: string, language = 'sh'): Promise<string> {
  const found = blocks(await readDocument(`${guide}.md`), language).find((block) => block.includes(text))
  return found ?? assert.fail(`${guide}.md has no block with "${text}".`)
}

async function follow(guide: string, text: string): Promise<string> {
  return await guest.run(await blockOf(guide, text))
}

/** Writes the guide's config, with a list of all nodes in place of DNS. */
async function configure(role: Role): Promise<void> {
  const example = await blockOf(`docs/guides/${role}`, 'topologies', 'yaml')
  const config = example
    .replace(/dns: .*/, `static: { nodes: [${cluster.nodes().join(', ')}] }`)
    .replace(/boot@\S+/, BOOT)
    .replace(/.* # delete this line if a node runs on this host\n/, '')
  const state = role === 'controller' ? 'agent: { state: /var/lib/rollcall/state.json }\n' : ''
  await guest.write(CONFIG, config + state)
}

function show(unit: string, property: string): Promise<string> {
  return guest.run(`systemctl show --value -p ${property} ${unit}`)
}

/** Waits for a line in the log of rollcall's latest start. */
async function untilLogged(text: string): Promise<void> {
  const log = () => guest.run('journalctl -I -u rollcall -o cat')
  await cluster.waitFor(`"${text}" in the log`, async () => (await log()).includes(text))
}

async function crash(unit: string): Promise<void> {
  const pid = await show(unit, 'MainPID')
  await guest.run(`systemctl kill --kill-whom=main --signal=KILL ${unit}`)
  await cluster.waitFor(`${unit} to restart`, async () => !['0', pid].includes(await show(unit, 'MainPID')))
}

async function assertCleanExit(): Promise<void> {
  await cluster.callApp('init', 'stop')
  await cluster.waitFor('the app to stay stopped', async () => (await show('app', 'ActiveState')) === 'inactive')
  assert.equal(await show('app', 'Result'), 'success')
}

function itOperates(role: Role): void {
  it("passes the guide's status and doctor commands", async () => {
    await untilLogged('"formed"')
    const output = await follow(`docs/guides/${role}`, 'systemd-run')
    for (const node of cluster.nodes()) assert.ok(output.includes(node), output)
  })

  it('fails the reload of a broken config, shows the error, and keeps running', async () => {
    const pid = await show('rollcall', 'MainPID')
    const nodedowns = await cluster.nodedowns()
    await guest.run(`sed -i s/static/misspelt/ ${CONFIG}`)
    await assert.rejects(guest.run('systemctl reload rollcall'), /rollcall\.service failed/)
    assert.match(await guest.run('systemctl status rollcall'), /misspelt/)
    assert.equal(await show('rollcall', 'MainPID'), pid)
    assert.deepEqual(await cluster.nodedowns(), nodedowns)
  })

  it('connects a newly listed node at a reload, and closes no connection', async () => {
    await cluster.addPeer()
    const pid = await show('rollcall', 'MainPID')
    const nodedowns = await cluster.nodedowns()
    await configure(role)
    await guest.run('systemctl reload rollcall')
    await cluster.untilConnected()
    assert.equal(await show('rollcall', 'MainPID'), pid)
    assert.deepEqual(await cluster.nodedowns(), nodedowns)
  })

  it('restarts after a crash, and closes no connection', async () => {
    const nodedowns = await cluster.nodedowns()
    await crash('rollcall')
    await untilLogged('"formed"')
    assert.deepEqual(await cluster.nodedowns(), nodedowns)
  })

  it('reconnects an app that has crashed', async () => {
    await crash('app')
    await cluster.untilConnected()
  })
}

describe('under real systemd', { skip: missingGuest() || missingPrograms('erl') }, () => {
  const cleanUps: (() => unknown)[] = []
  after(async () => {
    for (const cleanUp of cleanUps) await cleanUp()
  })
  before(async () => {
    cluster = await startCluster((cleanUp) => cleanUps.unshift(cleanUp))
    guest = cluster.guest
  })

  describe('the controller', () => {
    it('connects the nodes', async () => {
      await guest.write(ENVIRONMENT, `RELEASE_COOKIE=${COOKIE}\n`, '600')
      await configure('controller')
      await follow('docs/guides/controller', 'controller.service')
      await guest.run('systemctl start app')
      await cluster.untilConnected()
    })

    it('keeps its state across a restart', async () => {
      await guest.run('sudo rollcall pause; systemctl restart rollcall')
      await untilLogged('paused')
      await guest.run('sudo rollcall resume')
    })

    itOperates('controller')

    it("joins the node on its host at boot, with Debian's epmd unit", async () => {
      await setUpJoinAtBoot()
      await cluster.untilConnected()
      assert.equal(await cluster.peersAtStart(), 3)
    })

    it("joins it at boot after a reboot, with the package's epmd unit", async () => {
      await guest.run(
        'systemctl disable --now epmd.socket epmd; rm /usr/lib/systemd/system/epmd.*; systemctl daemon-reload',
      )
      await setUpJoinAtBoot()
      await cluster.untilConnected()
      await guest.reboot()
      await cluster.untilConnected()
      assert.equal(await cluster.peersAtStart(), 3)
    })

    it('lets the app start if it cannot start itself, and recovers when its config is repaired', async () => {
      await guest.write(CONFIG, BROKEN)
      await guest.run('systemctl stop app rollcall; systemctl start --no-block rollcall; systemctl start app')
      assert.equal(await show('app', 'ActiveState'), 'active')
      await configure('controller')
      await cluster.untilConnected()
    })

    /** Follows the guide without the time limit of the app's wait, which an emulated controller can exceed. */
    async function setUpJoinAtBoot(): Promise<void> {
      const commands = await blockOf('docs/guides/boot', 'controller-boot.conf')
      const lift = `sed -i 's/timeout 60/timeout 0/' ${UNITS}/rollcall.service.d/boot.conf`
      await guest.run(commands.replace(/^.*daemon-reload/m, `${lift}\n$&`))
    }
  })

  describe('the sidecar', () => {
    it("replaces the controller's unit", async () => {
      await follow('docs/guides/sidecar', 'disable')
      await guest.write(
        ENVIRONMENT,
        (await blockOf('docs/guides/sidecar', 'RELEASE_NODE')).replace(/app@.*/, APP),
        '600',
      )
      await configure('sidecar')
      await follow('docs/guides/sidecar', 'sidecar.service')
      await cluster.untilConnected()
    })

    it('takes the node out of the cluster before the app stops', async () => {
      const expected = (await cluster.nodedowns()).map((count) => count + 1)
      await guest.run('systemctl stop app')
      await untilLogged('has left the cluster')
      await guest.run('systemctl start app')
      await cluster.untilConnected()
      assert.deepEqual(await cluster.nodedowns(), expected)
    })

    it('does not take a crash of the app for a leave', async () => {
      const countLeaves = async () =>
        (await guest.run('journalctl -u rollcall -o cat')).split('"type":"leaving"').length
      const before = await countLeaves()
      await crash('app')
      await cluster.untilConnected()
      assert.ok(before > 1)
      assert.equal(await countLeaves(), before)
    })

    itOperates('sidecar')

    it('lets the app exit cleanly, and connects it at its next start', async () => {
      await assertCleanExit()
      await guest.run('systemctl start app')
      await cluster.untilConnected()
    })

    it('lets the app exit cleanly while the config is broken', async () => {
      await guest.write(CONFIG, BROKEN)
      await assertCleanExit()
    })

    it('connects the node after a reboot', async () => {
      await configure('sidecar')
      await guest.reboot()
      await cluster.untilConnected()
    })
  })

  describe('the discovery function', () => {
    let check = ''

    async function configWith(token: string): Promise<string> {
      const example = await blockOf('docs/guides/function', 'topologies: [web]', 'yaml')
      return example.replace(PLACEHOLDER, createHash('sha256').update(token).digest('hex'))
    }

    async function untilServed(token: string, command = check): Promise<void> {
      const members = () => guest.run(`ROLLCALL_TOKEN=${token}; ${command}`)
      await cluster.waitFor('the members', async () => (await members()).includes('app@10.0.0.5'))
    }

    /** The guest already has the package, and cannot reach a registry. */
    async function install(directory: string): Promise<void> {
      const [_package, ...commands] = (await blockOf('docs/guides/self-hosting', 'function.service')).trim().split('\n')
      check = commands.pop() ?? ''
      await guest.run([`cd ${directory}`, ...commands].join('\n'))
    }

    it('serves the members', async () => {
      await guest.run(`systemctl stop app rollcall; rm -r /etc/rollcall ${UNITS}/app.service.d`)
      await guest.write('rollcall.yaml', await configWith('first'))
      await install('.')
      await untilServed('first')
    })

    it('keeps its config at a broken reload, and takes a new token at the next', async () => {
      const pid = await show('rollcall', 'MainPID')
      await guest.write(CONFIG, BROKEN)
      await guest.run('systemctl reload rollcall')
      await untilLogged('misspelt')
      await untilServed('first')
      await guest.write(CONFIG, await configWith('second'))
      await guest.run('systemctl reload rollcall')
      await untilServed('second')
      assert.equal(await show('rollcall', 'MainPID'), pid)
    })

    it('restarts after a crash, on the address in the environment file', async () => {
      await guest.write(ENVIRONMENT, 'BIND=0.0.0.0\nPORT=9000\n', '600')
      await crash('rollcall')
      await untilServed('second', check.replace('127.0.0.1:8787', 'guest:9000'))
    })

    it('keeps the leases across a crash, with the config from init serve', async () => {
      const printed = await guest.run(`rm rollcall.yaml ${ENVIRONMENT}; rollcall init serve --app shop`)
      const [, token] = /ROLLCALL_TOKEN=(\S+)/.exec(printed)
      // The emulated machine can take longer to restart than a default lease lasts.
      await guest.run("sed -i 's/^\\( *\\)store:/\\1ttl: 1h\\n&/' rollcall-serve/rollcall.yaml")
      await install('rollcall-serve')
      await untilServed(
        token,
        `${check}/app@10.0.0.5 -X PUT -H 'Content-Type: application/json' -d '{"id":"1"}'; ${check}`,
      )
      await crash('rollcall')
      await untilServed(token)
    })
  })
})
