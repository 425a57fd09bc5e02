// An application that needs its peers in `start/2`: it elects a leader by a global name, and joins Mnesia.
import assert from 'node:assert/strict'
import { until } from '../../support/until.ts'
import type { RunningRelease } from './releases.ts'

/** The Elixir source. It prints its state at startup, and then the Mnesia nodes whenever they change. */
export const SINGLETON_APP = `
  defmodule App do
    use Application

    def start(_type, _args) do
      at = System.os_time(:microsecond)
      peers = Node.list()
      joined = :persistent_term.get(:rollcall_joined, false)
      leader = :global.register_name(:leader, spawn(fn -> Process.sleep(:infinity) end))
      {:ok, _} = :global.trans({:join_mnesia, self()}, fn -> :mnesia.change_config(:extra_db_nodes, Node.list()) end)
      IO.puts("@start #{at} #{joined} #{leader} #{Enum.join(peers, ",")}")
      spawn(fn -> report(nil) end)
      Supervisor.start_link([], strategy: :one_for_one)
    end

    defp report(last) do
      nodes = Enum.join(Enum.sort(:mnesia.system_info(:running_db_nodes)), ",")
      if nodes != last, do: IO.puts("@mnesia #{nodes}")
      Process.sleep(100)
      report(nodes)
    end
  end`

/** The application's state in `start/2`. */
export interface SingletonStart {
  readonly node: string
  readonly at: number
  readonly hasJoined: boolean
  readonly isLeader: boolean
  readonly peers: readonly string[]
}

/** Waits until the application has started. */
export async function startOf({ node, lines }: RunningRelease): Promise<SingletonStart> {
  const line = () => lines.find((each) => each.startsWith('@start '))
  await until(`${node} to start`, () => line() !== undefined, { hint: () => lines.join('\n') })
  const [, at, joined, leader, peers = ''] = (line() ?? '').split(' ')
  return { node, at: Number(at), hasJoined: joined === 'true', isLeader: leader === 'yes', peers: peers.split(',') }
}

/** Asserts that each of these releases had joined at its start, with all earlier ones as peers. Waits until they have one database. */
export async function assertOneCluster(releases: readonly RunningRelease[]): Promise<SingletonStart[]> {
  const starts = await Promise.all(releases.map(startOf))
  for (const { node, at, hasJoined, peers } of starts) {
    const missing = starts.filter((other) => other.at < at && !peers.includes(other.node))
    assert.deepEqual({ node, hasJoined, missing }, { node, hasJoined: true, missing: [] })
  }
  const wanted = `@mnesia ${releases
    .map(({ node }) => node)
    .sort()
    .join()}`
  const hasOne = ({ lines }: RunningRelease) => lines.findLast((line) => line.startsWith('@mnesia')) === wanted
  await until(wanted, () => releases.every(hasOne), { hint: () => releases.flatMap(({ lines }) => lines).join('\n') })
  return starts
}
