// situations.yaml against the Erlang client's pure modules, and against the health that follows from their reports.
// They run in one `erl` without distribution, and get the plans of a real function through a pipe.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, before, describe, it } from 'node:test'
import { compile, compileClient } from '../peers/erlang/client/erlang-client.ts'
import { environmentOf, joinReleases, missingReleases } from '../support/otp.ts'
import { createFunction } from './discovery-function.ts'
import { assertVerdicts, CODES, SELF, SITUATIONS } from './situations.ts'

const [OTP] = joinReleases

describe('the Erlang client', { skip: missingReleases([OTP]) }, () => {
  let compiled
  let erl
  let replies

  before(async () => {
    compiled = await compileClient(OTP)
    await compile(OTP, compiled.directory, join(import.meta.dirname, 'situation_client.erl'))
    const env = { ...environmentOf(OTP), ERL_CRASH_DUMP_SECONDS: '0' }
    const flags = ['-noshell', ...compiled.flags, '-s', 'situation_client', 'main']
    erl = spawn('erl', flags, { env, stdio: ['pipe', 'pipe', 'inherit'] })
    replies = createInterface(erl.stdout)[Symbol.asyncIterator]()
  })
  after(async () => {
    erl?.stdin.end()
    await compiled?.remove()
  })

  async function ask(term: string): Promise<string> {
    erl.stdin.write(`${term}.\n`)
    return (await replies.next()).value
  }

  for (const situation of SITUATIONS) {
    it(situation.name, { timeout: 60_000 }, async () => {
      const { plan, judge } = createFunction(situation)
      await ask(`{start, '${SELF}', ${situation.register ?? true}}`)
      await assertVerdicts(situation, async (tick) => {
        const peers = tick.peers.map(({ node, state }) => `{'${node}', ${state}, ${CODES[state] ?? 'none'}}`)
        const text = await plan(tick, await ask(`{tick, ${tick.now}, [${peers.join()}]}`))
        const { request, ...client } = JSON.parse(await ask(`{plan, <<${JSON.stringify(text)}>>}`))
        return { client, health: await judge(tick, request.report) }
      })
    })
  }
})
