defmodule Rollcall.MixProject do
  use Mix.Project

  # With this file, Mix compiles the client itself and does not need rebar3.
  def project do
    [
      app: :rollcall,
      version: "0.9.0",
      description: "Keeps a BEAM node connected to its cluster, using a rollcall discovery function",
      language: :erlang,
      erlc_options: [:debug_info],
      deps: [],
      aliases: [docs: &docs/1],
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
  # The release workflow adds the README.
  defp package do
    [files: ["src", "priv", "mix.exs", "rebar.config", "README.md", "LICENSE"], licenses: ["MIT"], links: links()]
  end

  # Hex publishes what `mix docs` writes. EDoc comes with OTP, so the client needs no dependency for that.
  defp docs(_arguments) do
    edoc = ~S|edoc:files(["src/rollcall.erl"], [{dir, "doc"}, {preprocess, true}]), halt().|
    {_, 0} = System.cmd("erl", ["-noshell", "-eval", edoc], into: IO.stream(:stdio, :line))
    # There is only one public module, so its page replaces EDoc's frames.
    File.cp!("doc/rollcall.html", "doc/index.html")
  end

  # Only the release workflow knows the repository's URL.
  defp links do
    case System.get_env("ROLLCALL_SOURCE_URL") do
      nil -> %{}
      url -> %{"Source and guide" => url}
    end
  end
end
