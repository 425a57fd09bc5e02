import assert from 'node:assert/strict'
import { test } from 'node:test'
import { warnOfCrash } from '../../../../agent/distributions/erlang/shutdown.ts'
import { createFakeLog } from '../../../support/fakes.ts'

for (const [what, code, isShuttingDown, warnings] of [
  ['is lost without a shutdown is a warning', 'connection_lost', false, 1],
  ['is lost in a shutdown is not a warning', 'connection_lost', true, 0],
  ['the agent closes is not a warning', 'connection_closed', false, 0],
]) {
  test(`a connection that ${what}`, () => {
    const log = createFakeLog()
    warnOfCrash({ peer: 'a@h', onEnd: (listener) => listener({ code }) }, () => isShuttingDown, log)
    assert.equal(log.lines.filter((line) => /^warn .*a@h/.test(line)).length, warnings)
  })
}
