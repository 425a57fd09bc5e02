defmodule Shop.MixProject do
  use Mix.Project

  def project do
    [app: :shop, version: "0.1.0", deps: deps()]
  end

  def application do
    [mod: {Shop.Application, []}, extra_applications: [:logger]]
  end

  defp deps do
    # In your app: {:rollcall, git: "<URL of this repository>", sparse: "clients/erlang/rollcall"}
    [{:rollcall, path: "node_modules/rollcall/clients/erlang/rollcall"}]
  end
end
