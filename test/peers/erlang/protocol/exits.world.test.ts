import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { startMember } from '../../../../beam/member.ts'
import { startEpmd, startErl } from '../erlang.ts'
import { missingReleases, releases } from '../../../support/otp.ts'

const cookie = 'exits'

// What a node sees of a process at `Node` that sleeps. `last` is seen if nothing has ended the process before. The expressions run with a
// real node and with a member, and must give the same.
const DOWN = `receive {'DOWN', M, process, P, Reason} -> Reason after 20000 -> nothing end`
const EXIT = `receive {'EXIT', P, Cause} -> Cause after 20000 -> nothing end`
// A node may notice the end of a connection only after it has a new one. So this asks again while the process is alive.
const FATE = `(fun Ask(0) -> alive; Ask(Times) ->
  N = monitor(process, P),
  receive {_, N, _, _, noproc} -> dead; {_, N, _, _, _} -> Ask(Times - 1)
  after 50 -> demonitor(N, [flush]), Ask(Times - 1) end end)(400)`
// A spawn can fail just after the end of a connection. It then returns a dead process of this node.
const SPAWN = `(fun Spawn(Tries) ->
  case spawn_monitor(Node, timer, sleep, [infinity]) of
    {Pid, _} = Both when node(Pid) =:= Node -> Both;
    {_, Ref} -> receive {_, Ref, _, _, Why} when Tries =:= 0 -> error({cannot_spawn, Node, Why}); {_, Ref, _, _, _} -> Spawn(Tries - 1) end
  end end)(1000)`
// A node of OTP 29.0.1 once crashed here, in erts_cleanup_offheap_list, at a signal to a process that had only just been spawned. So a
// process on a real node gets its signal when it runs.
const STARTED = `(fun Started() ->
  case rpc:call(Node, erlang, process_info, [P, current_function]) of
    {current_function, {Module, _, _}} when Module =/= timer -> Started();
    _ -> ok
  end end)()`
// Ends when the other node has received all earlier signals: a disconnect discards those that are still queued. Connects first if
// necessary, which can fail just after the end of a connection.
const PING = `(fun Ping() -> net_adm:ping(Node) =:= pong orelse Ping() end)()`
const linking = (end: string) => `spawn(fun() -> link(P), ${end} end)`
const sights: readonly (readonly [string, string])[] = [
  ['exit(P, shutdown)', `exit(P, shutdown), ${DOWN}`],
  ['exit(P, {a, [term]})', `exit(P, {a, [term]}), ${DOWN}`],
  ['exit(P, kill)', `exit(P, kill), ${DOWN}`],
  ['exit(P, normal), which does nothing', `exit(P, normal), exit(P, last), ${DOWN}`],
  ['a linked process that fails', `${linking('exit(boom)')}, ${DOWN}`],
  ['a linked process that fails with kill', `${linking('exit(kill)')}, ${DOWN}`],
  ['a linked process that ends normally', `${linking('ok')}, exit(P, last), ${DOWN}`],
  ['a process that fails after unlink', `${linking('unlink(P), exit(boom)')}, exit(P, last), ${DOWN}`],
  ['the link to a process that was stopped', `link(P), exit(P, stopped), ${EXIT}`],
  ['the link to a process that was killed', `link(P), exit(P, kill), ${EXIT}`],
  ['a link to a dead process', `exit(P, last), ${DOWN}, link(P), ${EXIT}`],
  ['a monitor of a dead process', `exit(P, last), ${DOWN}, N = monitor(process, P), receive {_, N, _, _, R} -> R end`],
  ['a link when the connection ends', `link(P), erlang:disconnect_node(Node), ${EXIT}`],
  ['a monitor when the connection ends', `erlang:disconnect_node(Node), ${DOWN}`],
  [
    'a monitored process after the connection has ended',
    `erlang:disconnect_node(Node), ${DOWN}, ${PING}, N = monitor(process, P), exit(P, last), receive {_, N, _, _, R} -> R end`,
  ],
  [
    'a linked process after the connection has ended',
    `link(P), ${PING}, erlang:disconnect_node(Node), ${EXIT}, ${FATE}`,
  ],
  [
    'a process that was spawned with a link, after the connection has ended',
    `exit(P, last), ${DOWN}, L = spawn_link(Node, timer, sleep, [infinity]), erlang:disconnect_node(Node),
     receive {'EXIT', L, noconnection} -> ok end, ${FATE.replace('P)', 'L)')}`,
  ],
]

for (const otp of releases) {
  suite(`Exit signals of OTP ${otp}`, { skip: missingReleases([otp]), timeout: 300_000 }, () => {
    test('mean the same to a process of a member and to one of a real node', async (t) => {
      const epmd = await startEpmd()
      t.after(() => epmd.stop())
      // Otherwise `global` ends connections, because the member and the real node are not connected to each other.
      const flags = ['-connect_all', 'false']
      const start = (name: string) => startErl({ name: `${name}@127.0.0.1`, cookie, epmdPort: epmd.port, otp, flags })
      const [here, real] = await Promise.all([start('here'), start('real')])
      const member = await startMember({ name: 'member@127.0.0.1', cookie, epmd: { port: epmd.port } })
      t.after(() => Promise.all([here.kill(), real.kill(), member.stop()]))
      member.expose({ timer: { sleep: () => new Promise(() => {}) } })
      for (const [name, sight] of sights) {
        const of = (node: string) =>
          here.evaluate(`
            process_flag(trap_exit, true), Node = '${node}',
            {P, M} = ${SPAWN}, ${node === real.node ? STARTED : 'ok'}, ${sight}`)
        let seen = await of(real.node)
        // The connection itself may have ended, which is another sight.
        while (seen === 'noconnection' && !sight.includes('disconnect_node')) seen = await of(real.node)
        t.diagnostic(`${name}: ${seen}`)
        assert.equal(await of(member.name), seen, name)
      }
    })

    if (Number(otp) < 28) return
    test('arrive with priority too, as do messages, and a call gets its reply through ALTACT_SIG_SEND', async (t) => {
      const epmd = await startEpmd()
      t.after(() => epmd.stop())
      const here = await startErl({ name: 'here@127.0.0.1', cookie, epmdPort: epmd.port, otp })
      const member = await startMember({ name: 'member@127.0.0.1', cookie, epmd: { port: epmd.port } })
      t.after(() => Promise.all([here.kill(), member.stop()]))
      const received = []
      member.register('shop', {
        info: (message) => received.push(message),
        call: () => [...received, member.whereis('shop')],
      })
      const seen = await here.evaluate(`
        Shop = {shop, '${member.name}'}, [P] = gen_server:call(Shop, all, infinity), Me = self(),
        erlang:send(Shop, by_name, [priority]), erlang:send(P, by_pid, [priority]), exit(P, why, [priority]),
        [A, B, {'EXIT', Me, C}, P] = gen_server:call(Shop, all, infinity), [A, B, C]`)
      assert.equal(seen, '[by_name,by_pid,why]')
    })
  })
}
