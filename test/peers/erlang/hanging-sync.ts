import { until } from '../../support/until.ts'
import type { Peer } from './erlang.ts'

// A sync needs this lock. A suspended `global` would block it too, but OTP does not recover from a reconnect meanwhile.
export const HOLD_LOCK = `Caller = self(),
  register(lock_holder, spawn(fun() ->
    global:set_lock({global, self()}, [node()]),
    Caller ! locked,
    timer:sleep(infinity)
  end)),
  receive locked -> ok end`
// The processes that wait in `global:sync()` each have one of these.
export const SYNCERS = `[Pid || Pid <- processes(),
  process_info(Pid, current_function) =:= {current_function, {global, sync_loop, 2}}]`
// An agent's sync pauses in one of these while `global` does not know a peer.
export const POLLERS = `[Pid || Pid <- processes(),
  process_info(Pid, current_function) =:= {current_function, {timer, sleep, 1}}]`

/** Ends the node's sync by a disconnect, and lets it return only when the peer is connected again. */
export function reconnectDuringSync(peer: string): string {
  return `[Syncer] = ${SYNCERS},
    Ended = monitor(process, Syncer),
    erlang:suspend_process(Syncer),
    erlang:disconnect_node('${peer}'),
    (fun Dial() -> net_kernel:connect_node('${peer}') orelse Dial() end)(),
    erlang:resume_process(Syncer),
    receive {'DOWN', Ended, _, _, _} -> ok end`
}

/**
 * Does what a long pause does by chance: the node's `global` reads a request for its lock only after the peers have
 * given the node up, and the peer that has made the request never releases the lock.
 */
export async function provokeStaleLock(node: Peer, peer: Peer): Promise<void> {
  await node.evaluate('sys:suspend(global_name_server)')
  await peer.evaluate(
    `spawn(fun() -> global:set_lock({global, self()}, ['${node.node}'], 0), timer:sleep(infinity) end)`,
  )
  const hasRequest = `{messages, Messages} = process_info(whereis(global_name_server), messages),
    [set_lock || {_, _, {set_lock, _}} <- Messages] =/= []`
  await until('the request for the lock', async () => (await node.evaluate(hasRequest)) === 'true')
  await node.evaluate(`[erlang:disconnect_node(Peer) || Peer <- nodes()],
    (fun Wait() -> nodes() =:= [] orelse Wait() end)(),
    sys:resume(global_name_server)`)
}

/**
 * Sends `global` the messages with which third nodes end a sync that `HOLD_LOCK` blocks, but omits one, as a reconnect
 * can. Both nodes then count as synced, and only `informed` knows the other.
 */
export async function endSyncOneSided(informed: Peer, uninformed: Peer): Promise<void> {
  for (const [node, peer] of [
    [informed, uninformed],
    [uninformed, informed],
  ]) {
    const hasBegun = `{dictionary, Entries} = process_info(whereis(global_name_server), dictionary),
      lists:keymember({sync_tag_his, '${peer.node}'}, 1, Entries)`
    await until('the sync to begin', async () => (await node.evaluate(hasBegun)) === 'true')
  }
  await informed.evaluate(`gen_server:cast(global_name_server, {in_sync, '${uninformed.node}', true})`)
  await introduce(informed, uninformed)
  await uninformed.evaluate('global:sync()')
}

/** Tells a node's `global` of a peer, as a third node does that has synced with that peer. */
export async function introduce(node: Peer, peer: Peer): Promise<void> {
  await node.evaluate(`Version = gen_server:call(global_name_server, get_protocol_version),
    gen_server:cast(global_name_server, {new_nodes, node(), [], [], [{'${peer.node}', Version}], []})`)
}

/**
 * Makes a node's `global` repeat its acknowledgement when it has next synced with a peer, as if the first had been
 * delayed. From OTP 27 on, that peer then deletes this node's names.
 */
export const ACKNOWLEDGE_LATE = `sys:install(global_name_server, {fun
    (none, {in, {_, Message}}, _) when element(1, Message) =:= resolved ->
      element(2, Message);
    (Peer, {noreply, _}, _) when Peer =/= none ->
      case get({sync_tag_my, Peer}) of
        undefined -> {global_name_server, Peer} ! {init_connect_ack, node(), 0, 0}, done;
        _ -> Peer
      end;
    (Peer, _, _) ->
      Peer
  end, none})`
