// Which tests run when. Patterns are relative to the root of the repository.
import { it } from 'node:test'

/** These files share one process, test/units.test.ts: most need less time than the start of one. */
export const UNIT_TESTS = 'test/{core,runtime,sources,clients,functions,agent,cli}/**/!(*.slow|*.world).test.ts'

/** Whether this is the full run: `.ci/run --full`, `npm run test:world -- --full`, or `FULL=1` for a single file. */
export const isFull = process.env.FULL === '1'

/** Like `it`, for a test that only the full run has. */
export const itInFullRun: (name: string, body: () => void | Promise<void>) => unknown = isFull ? it : () => undefined

/** The files that only the full run has. */
export const FULL_ONLY: readonly string[] = [
  // The core's tests on every runtime. In the usual run, other tests start each of these runtimes.
  'test/lab/runtimes/runtimes.world.test.ts',
  // Mutation tests of the limits in SECURITY.md.
  'test/lab/mutants/bounds.world.test.ts',
]
