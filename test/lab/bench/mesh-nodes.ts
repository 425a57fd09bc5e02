import { type Epmd, type Peer, startEpmd, startErl } from '../../peers/erlang/erlang.ts'

/** The cookie of the nodes. */
export const COOKIE = 'bench'
// More nodes that boot at once would only wait for each other.
const BOOTS_AT_ONCE = 10
// One scheduler for each node, and none that keeps a core busy while it waits for work: all nodes share this machine.
const FLAGS = ['+S', '1', '+sbwt', 'none', '+sbwtdcpu', 'none', '+sbwtdio', 'none']

/** Nodes of one machine that note when their connections change. */
export interface BenchNodes {
  readonly epmd: Epmd
  readonly peers: readonly Peer[]
  end(): Promise<void>
}

/** What a node has noticed. The times are those of the system, in ms. */
export interface Noticed {
  /** When the last hidden node connected. */
  readonly hiddenAt: number
  /** When the node was connected to as many visible nodes as wanted. */
  readonly fullAt: number
  /** How many visible nodes it has lost. */
  readonly losses: number
}

const NOTE = `
  Caller = self(),
  spawn(fun() ->
    register(bench, self()),
    ok = net_kernel:monitor_nodes(true, [{node_type, all}]),
    Caller ! ready,
    Now = fun() -> erlang:system_time(millisecond) end,
    Loop = fun Loop(Hidden, Last, Losses, Asked) ->
      IsFull = Asked =/= none andalso length(nodes()) >= element(2, Asked),
      IsFull andalso (element(1, Asked) ! {noticed, Hidden, Last, Losses}),
      Next = case IsFull of true -> none; _ -> Asked end,
      receive
        {nodeup, _, [{node_type, hidden}]} -> Loop(Now(), Last, Losses, Next);
        {nodeup, _, _} -> Loop(Hidden, Now(), Losses, Next);
        {nodedown, _, [{node_type, hidden}]} -> Loop(Hidden, Last, Losses, Next);
        {nodedown, _, _} -> Loop(Hidden, Last, Losses + 1, Next);
        {tell, To, Count} -> Loop(Hidden, Last, Losses, {To, Count})
      end
    end,
    Loop(0, 0, 0, none)
  end),
  receive ready -> ok end`

/** Waits until a node is connected to `count` others. */
export async function full({ evaluate }: Peer, count: number): Promise<Noticed> {
  const ask = `bench ! {tell, self(), ${count}}, receive {noticed, Hidden, Last, Losses} -> [Hidden, Last, Losses] end`
  const [hiddenAt, fullAt, losses] = JSON.parse(await evaluate(ask)) as [number, number, number]
  return { hiddenAt, fullAt, losses }
}

/** Starts `count` nodes, each alone. */
export async function startNodes(count: number): Promise<BenchNodes> {
  const epmd = await startEpmd()
  const peers: Peer[] = []
  async function start(name: string): Promise<void> {
    const peer = await startErl({ name, cookie: COOKIE, epmdPort: epmd.port, flags: FLAGS })
    peers.push(peer)
    await peer.evaluate(NOTE)
  }
  const names = Array.from({ length: count }, (_, index) => `n${index}@127.0.0.1`).values()
  const boots = Array.from({ length: BOOTS_AT_ONCE }, async () => {
    for (const name of names) await start(name)
  })
  await Promise.all(boots)
  return {
    epmd,
    peers,
    async end() {
      await Promise.all(peers.map((peer) => peer.kill()))
      await epmd.stop()
    },
  }
}
