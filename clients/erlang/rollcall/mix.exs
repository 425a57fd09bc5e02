defmodule Rollcall.MixProject do
  use Mix.Project

  # With this file, Mix compiles the client itself and does not need rebar3.
  def project do
    [
      app: :rollcall,
      version: "0.5.0",
      description: "Keeps a BEAM node connected to its cluster, using a rollcall discovery function",
      language: :erlang,
      erlc_options: [:debug_info],
      deps: [],
      package: package()
    ]
  end

  def application do
    [
      mod: {:rollcall_app, []},
      extra_applications: [:crypto, :inets, :ssl],
      registered: [:rollcall_agent, :rollcall_events, :rollcall_join, :rollcall_lease, :rollcall_root]
    ]
  end

  # Hex derives the build tools from these files. Gleam uses one of those tools, so it needs no gleam.toml.
  defp package do
    [files: ["src", "mix.exs", "rebar.config", "LICENSE"], licenses: ["MIT"], links: links()]
  end

  # Only the release workflow knows the repository's URL.
  defp links do
    case System.get_env("ROLLCALL_SOURCE_URL") do
      nil -> %{}
      url -> %{"Source and guide" => url}
    end
  end
end
