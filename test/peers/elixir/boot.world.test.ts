import assert from 'node:assert/strict'
import { after, before, suite, type TestContext, test } from 'node:test'
import { bootFlags } from '../../../cli/project/boot-flags.ts'
import { missingNamespaces } from '../../support/namespaces.ts'
import { missingReleases } from '../../support/otp.ts'
import { isFull, itInFullRun, itInFullRunOr } from '../../support/suites.ts'
import { until } from '../../support/until.ts'
import { openBootLab, PATIENT_S } from '../erlang/boot/boot-lab.ts'
import { COOKIE } from '../erlang/controller/controller-mesh.ts'
import { type BuiltRelease, buildRelease, ELIXIR_OTP, type RunningRelease } from './releases.ts'
import { assertOneCluster, SINGLETON_APP, startOf } from './singleton-app.ts'

const skip = missingReleases([ELIXIR_OTP], 'elixir') || missingNamespaces()
// The first two hosts of the lab.
const FLAGS = bootFlags(['boot@10.77.0.1', 'boot@10.77.0.2'])
const { sizes, joins, coldStarts } = isFull
  ? { sizes: [5, 20], joins: 10, coldStarts: 5 }
  : { sizes: [5], joins: 2, coldStarts: 1 }

suite('Elixir releases that call the controllers at boot', { skip, timeout: 3_000_000 }, () => {
  let release: BuiltRelease
  before(async () => {
    release = await buildRelease(SINGLETON_APP, [...FLAGS, `-kernel net_setuptime ${PATIENT_S}`])
  })
  after(() => release?.remove())

  /** Hosts for two controllers and for `count` releases, which no source lists. */
  async function setUp(t: TestContext, count: number) {
    const lab = await openBootLab(t, { hosts: 2 + count })
    const numbers = Array.from({ length: count }, (_, index) => 2 + index)
    await Promise.all(numbers.map((number) => lab.startEpmd(number)))
    const started: RunningRelease[] = []
    t.after(() => killAll(started))
    function run(number: number, args?: readonly string[], env: Record<string, string> = {}): RunningRelease {
      const { address, enter } = lab.host(number)
      const running = release.run({ node: `app@${address}`, cookie: COOKIE, enter, env }, args)
      started.push(running)
      return running
    }
    return { lab, numbers, run }
  }

  const killAll = (all: readonly RunningRelease[]) => Promise.all(all.map((each) => each.kill()))

  async function assertOneLeader(all: readonly RunningRelease[]): Promise<void> {
    const starts = await assertOneCluster(all)
    assert.equal(starts.filter(({ isLeader }) => isLeader).length, 1)
  }

  for (const size of sizes) {
    test(`have one leader and one Mnesia after each cold start of ${size}, and after each join`, async (t) => {
      const { lab, numbers, run } = await setUp(t, size + joins)
      const controller = await lab.control()
      let all: RunningRelease[] = []
      for (let round = 0; round < coldStarts; round++) {
        await killAll(all)
        all = numbers.slice(0, size).map((number) => run(number))
        await assertOneLeader(all).catch((cause) => {
          const failed = controller.events().filter(({ type }) => type === 'boot_failed' || type === 'boot_refused')
          throw new Error(`Cold start ${round + 1} failed. The controller logged ${JSON.stringify(failed)}`, { cause })
        })
      }
      for (const number of numbers.slice(size)) {
        const added = run(number)
        await assertOneLeader([...all, added])
        await added.kill()
        await assertOneCluster(all)
      }
    })

    for (const killed of [0, 1]) {
      itInFullRunOr(killed === 0)(
        `have one leader if controller ${killed} of two is killed in a cold start of ${size}`,
        async (t) => {
          const { lab, numbers, run } = await setUp(t, size)
          for (let round = 0; round < coldStarts; round++) {
            const controllers = await Promise.all([lab.control(), lab.control({ on: 1 })])
            const [first = assert.fail(), ...others] = numbers
            const all = others.map((number) => run(number))
            await controllers[killed]?.emits('boot_joined')
            await controllers[killed]?.end('SIGKILL')
            // At least this node boots after the kill.
            all.push(run(first))
            await assertOneLeader(all)
            await Promise.all([killAll(all), ...controllers.map((controller) => controller.end())])
          }
        },
      )
    }
  }

  itInFullRun('are not joined by rpc, remote, eval or stop, even with the flags in the environment', async (t) => {
    const { lab, run } = await setUp(t, 2)
    const controller = await lab.control()
    const members = [run(2), run(3)]
    await Promise.all(members.map(startOf))
    const env = { ERL_AFLAGS: FLAGS.join(' ') }
    async function output(...args: string[]): Promise<string> {
      const { lines, ended } = run(2, args, env)
      assert.equal(await ended, 0, lines.join('\n'))
      return lines.join('\n')
    }
    assert.equal(await output('eval', 'IO.inspect(Node.list())'), '[]')
    const shell = run(2, ['remote'], env)
    await until('the remote shell', async () => /rem-/.test(await output('rpc', 'IO.inspect(Node.list(:hidden))')))
    assert.equal(await output('rpc', 'IO.inspect(Node.list())'), `[:"${members[1]?.node}"]`)
    await shell.kill()
    await output('stop')
    await controller.end()
    const calls = controller.events().filter(({ type }) => type?.startsWith('boot_'))
    assert.deepEqual(
      calls.map(({ node = '' }) => node).sort(),
      members.map(({ node }) => node),
    )
  })
})
