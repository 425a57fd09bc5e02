import { until } from '../../support/until.ts'
import type { RunningRelease } from '../../peers/elixir/releases.ts'

/**
 * An application that prints when things happen, in ms of the system's clock. Its epmd module notes when the distribution starts, so that no
 * figure has the start of the VM in it. With `DIAL`, it resolves that name and dials each address in `start/2`, as libcluster does.
 * With `POLLS` it repeats that every 5 s, as libcluster does by default. With `AT_ONCE` it dials all addresses
 * concurrently, as dns_cluster does.
 * With `ROLLCALL_URL` it starts the Erlang client, which registers if `REGISTER` is `true`.
 */
export const TIMED_APP = `
  defmodule App.Epmd do
    def register_node(name, port, family) do
      :persistent_term.put(:distribution_at, :os.system_time(:microsecond))
      :erl_epmd.register_node(name, port, family)
    end

    defdelegate start_link(), to: :erl_epmd
    defdelegate port_please(name, ip), to: :erl_epmd
    defdelegate listen_port_please(name, host), to: :erl_epmd
    defdelegate names(host), to: :erl_epmd
  end

  defmodule App do
    use Application

    def start(_type, _args) do
      entered_at = :os.system_time(:microsecond)

      if name = System.get_env("DIAL") do
        dial(name)
        if System.get_env("POLLS"), do: spawn(fn -> Enum.each(Stream.interval(5000), fn _ -> dial(name) end) end)
      end

      supervisor = Supervisor.start_link(children(System.get_env("ROLLCALL_URL")), strategy: :one_for_one)
      tell("application")
      parent = self()
      spawn(fn -> :net_kernel.monitor_nodes(true); Enum.each(Node.list(), &tell("nodeup #{&1}")); send(parent, :watching); watch() end)
      receive do: (:watching -> tell("distribution", :persistent_term.get(:distribution_at, 0)))
      tell("entered", entered_at)
      supervisor
    end

    defp children(nil), do: []
    defp children(url), do: [{:rollcall, url: url, topology: "web", register: System.get_env("REGISTER") == "true"}]

    defp dial(name) do
      {:ok, address} = :inet.parse_address(to_charlist(System.get_env("DNS_ADDRESS", "127.0.0.1")))
      server = {address, String.to_integer(System.fetch_env!("DNS_PORT"))}
      listed = for ip <- :inet_res.lookup(to_charlist(name), :in, :a, nameservers: [server]), do: :"app@#{:inet.ntoa(ip)}"
      missing = listed -- [node() | Node.list(:connected)]

      if System.get_env("AT_ONCE") do
        missing |> Task.async_stream(&Node.connect/1, max_concurrency: max(1, length(missing))) |> Stream.run()
      else
        Enum.each(missing, &Node.connect/1)
      end
    end

    defp watch do
      receive do: ({event, node} -> tell("#{event} #{node}"))
      watch()
    end

    defp tell(what, at \\\\ :os.system_time(:microsecond)), do: IO.puts("#{what} #{at / 1000}")
  end`

/** The flag that makes a node use the application's epmd module. */
export const TIMED_FLAG = '-epmd_module Elixir.App.Epmd'

/** Waits until a release has printed an event later than `after`, and resolves with its time. */
export async function timeOf({ node, lines }: RunningRelease, event: string, after = 0): Promise<number> {
  const find = () =>
    lines
      .flatMap((line) => (line.startsWith(`${event} `) ? Number(line.slice(event.length)) : []))
      .find((at) => at > after)
  await until(`${event} at ${node}`, () => find() !== undefined, { hint: () => lines.join('\n') })
  return find() ?? Number.NaN
}
