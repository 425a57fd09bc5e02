import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { afterConnect, afterDisconnect, mustStay, NO_RECONNECTS } from '../../../agent/state/reconnects.ts'

const table = readFileSync(new URL('../../clients/erlang/reconnects.txt', import.meta.url), 'utf8')

test('a reconnected node stays in the same cases as with the Erlang client', () => {
  for (const row of table.match(/^(leave|stay) .*/gm)) {
    let reconnects = NO_RECONNECTS
    for (const [, seconds, sign, peers] of row.matchAll(/(\d+)([-+])(\w+)/g)) {
      const now = Number(seconds) * 1_000
      reconnects =
        sign === '-' ? afterDisconnect(reconnects, peers.split(''), now) : afterConnect(reconnects, peers, now)
    }
    assert.equal(mustStay(reconnects), row.startsWith('stay'), row)
  }
})
