// Which tests run when. Patterns are relative to the root of the repository.
import { describe, it, type SuiteFn, type TestFn, type TestOptions } from 'node:test'

/** These files share the processes of test/units/. */
export const UNIT_TESTS = 'test/{core,runtime,sources,clients,functions,agent,cli}/**/!(*.slow|*.world).test.ts'

/** The other files of `npm test`, which have a process each: the end-to-end test and its neighbours. */
export const OWN_PROCESS: readonly string[] = ['test/demo/!(*.slow|*.world).test.ts']

/** Whether this is the full run: `.ci/run --full`, `npm run test:world -- --full`, or `FULL=1` for a single file. */
export const isFull = process.env.FULL === '1'

type Register<Body> = (name: string, ...rest: [Body] | [TestOptions, Body]) => void

/** Like `it` and `describe`, for what only the full run has. The usual run does not count it as skipped, because nothing is missing there. */
export const itInFullRun: Register<TestFn> = inFullRun(it)
export const describeInFullRun: Register<SuiteFn> = inFullRun(describe)

/** Like `itInFullRun`, but the usual run has the test too if `isUsual`. */
export function itInFullRunOr(isUsual: boolean): Register<TestFn> {
  return isUsual ? (...args) => void it(...(args as [string])) : itInFullRun
}

function inFullRun(register: (...args: never[]) => unknown): (...args: unknown[]) => void {
  return (...args) => void (isFull && register(...(args as never[])))
}

/** The parts of the world tests, which CI runs side by side. A file belongs to the first that matches it. */
export const PARTS: Readonly<Record<string, string>> = {
  guarantees: 'test/guarantees/**',
  nodes: 'test/{peers/erlang,peers/elixir,clients,verdicts}/**',
  package: 'test/package/**',
  machines: 'test/peers/{containers,kubernetes,systemd}/**',
  lab: 'test/{lab,core}/**',
  services: 'test/**',
}

/** The files that only the full run has. */
export const FULL_ONLY: readonly string[] = [
  // The core's tests on every runtime. In the usual run, other tests start each of these runtimes.
  'test/lab/runtimes/runtimes.world.test.ts',
  // The tarball with every package manager. The usual run installs it with npm and pnpm.
  'test/package/managers.world.test.ts',
  // The list in RELEASING.md. The usual run has the same projects.
  'test/package/first-deploy-check.world.test.ts',
  // Mutation tests of the input limits.
  'test/lab/mutants/bounds.world.test.ts',
  // Long stories with deployed projects or Elixir releases. Shorter tests in the usual run use the same programs.
  'test/package/{client-deploy,first-deploy,javascript,listed-services,old-projects}.world.test.ts',
  'test/package/{platform-guides,project-story,services-example}.world.test.ts',
  'test/peers/elixir/{builds,environments,migration,node-address,release,rolling-deploy}.world.test.ts',
  'test/peers/kubernetes/two-apps.world.test.ts',
  // Further cases of what a scenario of the guarantees has.
  'test/peers/erlang/controller/{broken-pairs,network,partitions,resume}.world.test.ts',
  'test/peers/erlang/mesh/{mesh,mixed-mesh,rollout-losses}.world.test.ts',
  // Rare situations of a controller. The usual run has its joins, removals, failover and recovery.
  'test/peers/erlang/boot/{cut-off,doctor}.world.test.ts',
  'test/peers/erlang/controller/{applications,balancer,sharing}.world.test.ts',
  // Searches of the removal rules. The usual run has their stories and properties, and each source's contract.
  'test/lab/{exhaustive,sim/controller,sim/limits,sim/prices,sim/sim}.world.test.ts',
  'test/{agent/plugins/peers-faults,core/plan/caches}.world.test.ts',
  // The page's layout on each screen. The usual run has its content and accessibility in Chromium.
  'test/page/at-a-glance.world.test.ts',
  // Minutes of faults or load. Shorter tests in the usual run use the same programs.
  'test/functions/registry/registry-full.world.test.ts',
  'test/infra/dead-cluster.world.test.ts',
  'test/peers/erlang/mesh/chaos.world.test.ts',
  'test/peers/erlang/mesh/degree.world.test.ts',
  'test/peers/dns/cached.world.test.ts',
  'test/agent/plugins/function/fleet.world.test.ts',
  // Minutes of image builds, with buildah. The usual run has `docker compose config`.
  'test/peers/containers/image.world.test.ts',
  'test/peers/containers/compose.world.test.ts',
  // Minutes in an emulated machine. The usual run has `systemd-analyze verify` and `docker compose config`.
  'test/peers/systemd/units.world.test.ts',
  'test/peers/containers/docker.world.test.ts',
]

/** These run several clusters at once, so they have their own queue. */
export const GUARANTEES: readonly string[] = ['test/guarantees/*.world.test.ts']

/** World tests that keep a core busy. Only two run at a time, so that they do not starve the tests with real nodes. */
export const CPU_BOUND: readonly string[] = [
  'test/package/{clone,commonjs,deployed,entries,everywhere,examples,first-deploy,front-page,git,last-release,listed-services,managers,manual-types,old-projects,package,project-story,release}.world.test.ts',
  'test/infra/aws.world.test.ts',
  'test/clients/erlang/checks.world.test.ts',
  'test/lab/fuzz/fuzz.world.test.ts',
  'test/peers/systemd/units.world.test.ts',
  'test/peers/containers/docker.world.test.ts',
]

/** These need a machine to themselves, so the full run has them after all others. */
export const LAST_IN_FULL_RUN: readonly string[] = [
  // A drain is safe only if the gateway sends its request within half a second of reading its peers.
  'test/package/services-example.world.test.ts',
  // moto must list megabytes within the store's timeout.
  'test/contract/dynamodb-store.world.test.ts',
  // 200 members must complete their handshakes within the dial timeout.
  'test/peers/erlang/mesh/degree.world.test.ts',
]

/** World tests that only compute. They run at the lowest priority, so they must not depend on a real timeout. */
export const BACKGROUND: readonly string[] = [
  'test/lab/sim/*.world.test.ts',
  'test/lab/exhaustive.world.test.ts',
  'test/core/**/*.world.test.ts',
  'test/agent/config/size.world.test.ts',
]

/** Long files start first in their queue, so that a run does not end with one of them alone. */
export const START_FIRST: readonly string[] = [
  'test/demo/end-to-end.test.ts',
  'test/units/*.test.ts',
  'test/clients/erlang/eunit.slow.test.ts',
  'test/lab/sim/{failures,many}.world.test.ts',
  'test/package/{client-deploy,guides,javascript,live-deploys}.world.test.ts',
  'test/peers/erlang/cli/{cron,verdicts}.world.test.ts',
  'test/peers/erlang/{boot,client,controller,mesh,mistakes,sidecar}/*.world.test.ts',
  'test/peers/kubernetes/*.world.test.ts',
]
