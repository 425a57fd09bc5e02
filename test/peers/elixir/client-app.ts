// An application whose first child is the Erlang client. Its other children rely on having their peers at the start: on
// a node that is alone, they start a `global` singleton and create a Mnesia database.
import type { RunningRelease } from './releases.ts'

/** The Elixir source. It prints events, and its state whenever that changes, on lines that begin with @. */
export const CLIENT_APP = `
  defmodule App do
    use Application

    def start(_type, _args) do
      :proc_lib.start_link(App.Report, :connections, [])

      # Only a hang reaches this join_timeout, also on a busy machine.
      client =
        {:rollcall,
         url: System.get_env("ROLLCALL_URL"),
         token: fn -> System.get_env("ROLLCALL_TOKEN") end,
         topology: "web",
         join_timeout: 150_000,
         on_event: fn _, _, _ -> :ok end,
         register: true}

      children = [client, App.Singleton, App.Store, {Task, &App.Report.states/0}]
      # Any restart stops the release.
      Supervisor.start_link(children, strategy: :one_for_one, max_restarts: 0, name: App)
    end
  end

  defmodule App.Singleton do
    use GenServer

    def start_link(_), do: GenServer.start_link(__MODULE__, nil)

    def init(nil) do
      App.Report.tell(:peers, Node.list())
      App.Report.tell(:joined, [:rollcall.status().joined])
      {:ok, start_or_monitor()}
    end

    def handle_info({:DOWN, _, _, _, _}, _), do: {:noreply, start_or_monitor()}

    defp start_or_monitor do
      case Agent.start(&run/0, name: {:global, :singleton}) do
        {:ok, pid} -> Process.monitor(pid)
        {:error, {:already_started, pid}} -> Process.monitor(pid)
      end
    end

    # The local name shows a singleton that still runs without the global one.
    defp run do
      Process.register(self(), :singleton)
      App.Report.tell(:singleton, [node()])
    end
  end

  defmodule App.Store do
    use GenServer

    def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: __MODULE__)

    def init(nil), do: {:ok, open()}

    # Mnesia cannot merge two databases, so an operator has to start over.
    def start_over do
      nodes = [node() | Node.list()]
      for step <- [:close, :open], node <- nodes, do: GenServer.call({__MODULE__, node}, step, :infinity)
    end

    def handle_call(:open, _, state), do: {:reply, open(), state}

    def handle_call(:close, _, state) do
      :persistent_term.erase(:open)
      {:reply, :mnesia.stop(), state}
    end

    def handle_info({:mnesia_system_event, event}, state) do
      App.Report.tell(:mnesia_event, [elem(event, 0)])
      {:noreply, state}
    end

    defp open do
      :ok = :mnesia.start()
      {:ok, _} = :mnesia.subscribe(:system)

      :global.trans({:store, self()}, fn ->
        peer = Enum.find(Node.list(), &:erpc.call(&1, :persistent_term, :get, [:open, false]))
        {:atomic, :ok} = create_or_copy(peer)
        :ok = :mnesia.wait_for_tables([:rows], :infinity)
        {:atomic, :ok} = :mnesia.sync_transaction(fn -> :mnesia.write({:rows, node(), true}) end)
        :persistent_term.put(:open, true)
      end)
    end

    defp create_or_copy(nil) do
      App.Report.tell(:created, [node()])
      :mnesia.create_table(:rows, [])
    end

    defp create_or_copy(peer) do
      {:ok, _} = :mnesia.change_config(:extra_db_nodes, [peer])
      :mnesia.add_table_copy(:rows, node(), :ram_copies)
    end
  end

  defmodule App.Faults do
    @servers [:rollcall_events, :rollcall_lease, :rollcall_agent, :rollcall_join]

    # Kills each process below the application's child ten times in a row.
    def kill_all do
      for name <- @servers, _ <- 1..10, do: kill(fn -> List.wrap(Process.whereis(name)) end)
      for _ <- 1..10, do: kill(&jobs/0)
    end

    defp jobs do
      {_, child, _, _} = List.keyfind(Supervisor.which_children(App), :rollcall, 0)
      for pid <- Process.list(), below?(pid, child), Process.info(pid, :registered_name) == {:registered_name, []}, do: pid
    end

    defp below?(pid, ancestor) do
      case Process.info(pid, :parent) do
        {:parent, parent} when is_pid(parent) and node(parent) == node() -> parent == ancestor or below?(parent, ancestor)
        _ -> false
      end
    end

    defp kill(find) do
      found = Stream.interval(10) |> Stream.map(fn _ -> find.() end) |> Enum.find(&(&1 != []))
      for pid <- found, do: Process.exit(pid, :kill)
    end
  end

  defmodule App.Report do
    def tell(key, values), do: IO.puts("@#{key} #{Enum.join(Enum.sort(values), ",")}")

    def connections do
      :proc_lib.init_ack(:net_kernel.monitor_nodes(true))
      Stream.run(Stream.repeatedly(fn -> receive do: ({event, node} -> tell(event, [node])) end))
    end

    def states(last \\\\ []) do
      state = [
        mesh: [node() | Node.list()],
        ready: [:rollcall.status().ready],
        troubles: Map.values(:rollcall.status().troubles),
        runs: nodes_of(Process.whereis(:singleton)),
        leader: nodes_of(:global.whereis_name(:singleton)),
        database: unless_stopped(fn -> :mnesia.system_info(:running_db_nodes) end),
        rows: unless_stopped(fn -> :mnesia.dirty_all_keys(:rows) end)
      ]

      for {key, values} <- state -- last, do: tell(key, values)
      Process.sleep(50)
      states(state)
    end

    defp nodes_of(pid) when is_pid(pid), do: [node(pid)]
    defp nodes_of(_), do: []

    defp unless_stopped(read) do
      read.()
    catch
      _, _ -> []
    end
  end`

type Event = 'peers' | 'joined' | 'singleton' | 'created' | 'nodedown' | 'mnesia_event'
type State = 'mesh' | 'ready' | 'troubles' | 'runs' | 'leader' | 'database' | 'rows'

/** What a release has printed under a key, in order. A list of nodes is sorted, and joined with commas. */
export function printed({ lines }: Pick<RunningRelease, 'lines'>, key: Event | State): string[] {
  const prefix = `@${key} `
  return lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length))
}

/** A part of a release's current state. Undefined until its application has started. */
export function stateOf(release: RunningRelease, key: State): string | undefined {
  return printed(release, key).at(-1)
}
