import { type Epmd, type Peer, startEpmd, startErl } from '../../peers/erlang/erlang.ts'

/** How many nodes form a mesh in a benchmark. */
export const NODES = 5

/** The nodes of one round. `peers` resolves when all of them answer. */
export interface Round {
  readonly names: readonly string[]
  readonly epmd: Epmd
  readonly peers: Promise<readonly Peer[]>
}

/** Starts the nodes with these flags, and kills them after `work`. */
export async function withNodes<Result>(
  flags: readonly string[],
  work: (round: Round) => Promise<Result>,
  count = NODES,
): Promise<Result> {
  const epmd = await startEpmd()
  const names = Array.from({ length: count }, (_, index) => `n${index}@127.0.0.1`)
  const peers = Promise.all(names.map((name) => startErl({ name, cookie: 'bench', epmdPort: epmd.port, flags })))
  try {
    return await work({ names, epmd, peers })
  } finally {
    await Promise.all((await peers).map((peer) => peer.kill()))
    await epmd.stop()
  }
}

/** Erlang code that starts the client. `options` are the entries of a map. */
export function clientStart(options: string): string {
  return `{ok, _} = supervisor:start_child(kernel_sup, rollcall:child_spec(#{${options}}))`
}

/** Erlang code that returns when the node has so many connections. */
export function untilConnected(count: number): string {
  return `ok = net_kernel:monitor_nodes(true),
    Wait = fun Wait() -> case length(nodes()) of ${count} -> ok; _ -> receive _ -> Wait() end end end, Wait()`
}
