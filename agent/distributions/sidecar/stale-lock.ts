// Releases a stale lock of `global`, as the Erlang client does. rollcall_global.erl explains the fault and the rule.
// test/peers/erlang/stale-lock.world.test.ts has the examples that both must agree on.
import type { Connection } from '../../../beam/connection.ts'
import { isAtom, type Term } from '../../../beam/etf/term.ts'
import { evaluate } from '../../../beam/rpc.ts'
import { describeError } from '../../../core/common/error.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'

// An owner that releases the lock in order needs a few round trips.
const CONFIRM_MS = 2_000

/** Returns the grants of the node's lock whose owners have given up. It opens no connection. */
export const ABANDONED_GRANTS = `
  GrantsIn = fun(Locks) -> [Grant || {_, _, Grants} <- Locks, Grant <- Grants] end,
  HasGivenUp = fun(Owner) ->
    try
      true = lists:member(node(Owner), nodes()),
      Call = fun(Module, Name, Arguments) -> erpc:call(node(Owner), Module, Name, Arguments, 2000) end,
      [{status, waiting}, {monitors, Monitors}] = Call(erlang, process_info, [Owner, [status, monitors]]),
      [] = [Node || {process, {global_name_server, Node}} <- Monitors],
      not lists:keymember(Owner, 1, GrantsIn(Call(ets, lookup, [global_locks, global])))
    catch _:_ -> false
    end
  end,
  [Grant || {Pid, _} = Grant <- GrantsIn(ets:lookup(global_locks, global)), HasGivenUp(Pid)]`

// Returns the owner's node if it has disconnected, and otherwise the next `Suspects`.
const RELEASE = `
  Abandoned = begin ${ABANDONED_GRANTS} end,
  case [node(Pid) || {Pid, _} = Grant <- Abandoned, lists:member(Grant, Suspects)] of
    [] -> Abandoned;
    [Peer | _] -> global:disconnect(), Peer
  end`

interface ReleaseOptions {
  readonly mayRepair: () => boolean
  readonly clock: Clock
  readonly log: Log
  readonly signal: AbortSignal
}

/** Disconnects the node whenever it holds a stale lock, until `signal` aborts. Never rejects. */
export async function releaseStaleLocks(connection: Connection, options: ReleaseOptions): Promise<void> {
  const { mayRepair, clock, log, signal } = options
  let suspects: Term = []
  while (!signal.aborted) {
    suspects = mayRepair() ? await release(connection, suspects, log) : []
    await clock.sleep(CONFIRM_MS, signal)
  }
}

/** Returns the next suspects. It takes no signal: the disconnect ends the sync, and so the check, before the reply. */
async function release(connection: Connection, suspects: Term, log: Log): Promise<Term> {
  try {
    const result = await evaluate(connection, RELEASE, { Suspects: suspects })
    if (!isAtom(result)) return result
    const message = `global holds a stale lock for ${result.name}, so this node disconnects and rejoins`
    log.warn({ node: connection.peer }, message)
  } catch (error) {
    const { code, message } = describeError(error)
    log.debug({ code }, `cannot check the lock of global: ${message}`)
  }
  return []
}
