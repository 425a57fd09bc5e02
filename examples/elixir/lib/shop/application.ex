defmodule Shop.Application do
  use Application

  @impl true
  def start(_type, _args) do
    children = [
      # Processes that peers address on nodeup, such as Phoenix.PubSub, go above the client.
      # The endpoint goes below it, because its start waits for the peers.
      # Singletons go last: beside a dead host, registering a global name blocks for a minute.
      {:rollcall,
       url: System.get_env("ROLLCALL_URL"),
       token: fn -> System.get_env("ROLLCALL_TOKEN") end,
       topology: "web",
       register: true},
      Shop.Peers
    ]

    Supervisor.start_link(children, strategy: :one_for_one)
  end
end
