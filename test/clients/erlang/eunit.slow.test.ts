// checks.world.test.ts runs these tests on the other releases.
import { test } from 'node:test'
import { compileClient } from '../../peers/erlang/client/erlang-client.ts'
import { defaultRelease } from '../../support/otp.ts'
import { missingPrograms } from '../../support/programs.ts'
import { runEunit } from './checks.ts'

test('the Erlang client passes its EUnit tests', { skip: missingPrograms('eunit') }, async (t) => {
  const client = await compileClient(defaultRelease)
  t.after(client.remove)
  await runEunit(defaultRelease, client)
})
