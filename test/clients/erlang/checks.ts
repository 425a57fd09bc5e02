import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync } from 'node:fs'
import { basename, join } from 'node:path'
import { type CompiledClient, compile } from '../../peers/erlang/client/erlang-client.ts'
import { environmentOf } from '../../support/otp.ts'

const TESTS = globSync(join(import.meta.dirname, '*_tests.erl'))

/** Asserts that an expression returns `ok` or an empty list. */
export function assertPasses(otp: string, { flags }: CompiledClient, expression: string): void {
  const program = `case begin ${expression} end of
    Passed when Passed =:= ok; Passed =:= [] -> halt(0);
    Failed -> io:format("~tp~n", [Failed]), halt(1)
  end`
  const env = { ...environmentOf(otp), ERL_CRASH_DUMP_SECONDS: '0' }
  const options = { env, cwd: import.meta.dirname, encoding: 'utf8' } as const
  const { status, stdout, stderr } = spawnSync('erl', ['-noshell', ...flags, '-eval', program], options)
  assert.equal(status, 0, stdout + stderr)
}

/** Runs the EUnit tests in this directory. */
export async function runEunit(otp: string, client: CompiledClient): Promise<void> {
  await compile(otp, client.directory, ...TESTS)
  assertPasses(otp, client, `eunit:test([${TESTS.map((file) => basename(file, '.erl')).join()}])`)
}
