defmodule Shop.Peers do
  @moduledoc "Prints this node's peers at its start, and after each change."
  use GenServer

  def start_link(_), do: GenServer.start_link(__MODULE__, nil)

  @impl true
  def init(nil) do
    :ok = :net_kernel.monitor_nodes(true)
    print("started")
    {:ok, nil}
  end

  @impl true
  def handle_info({event, peer}, state) when event in [:nodeup, :nodedown] do
    print("#{event} #{peer}")
    {:noreply, state}
  end

  defp print(event) do
    IO.puts("#{node()}: #{event}, peers [#{Node.list() |> Enum.sort() |> Enum.join(" ")}]")
  end
end
