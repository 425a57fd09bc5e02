defmodule Rollcall.MixProject do
  use Mix.Project

  # With this file, Mix compiles the client itself and does not need rebar3.
  def project do
    [
      app: :rollcall,
      version: "0.4.0",
      description: "Keeps a BEAM node connected to its cluster, using a rollcall discovery function",
      language: :erlang,
      erlc_options: [:debug_info],
      deps: []
    ]
  end

  def application, do: [extra_applications: [:crypto, :inets, :ssl], registered: [:rollcall_agent, :rollcall_join]]
end
