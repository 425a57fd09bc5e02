# A sample config. Try it in this directory; it needs no network:
#
#   npm start                            run the discovery function, which lists the nodes over HTTP
#   npm run rollcall -- look             query each source once
#   npm run rollcall -- plan             show what an agent would do, and why
#
# Durations are 250ms, 5s, 2m or 1h. ${NAME} is replaced by the environment variable NAME; an unset one is an error, and
# ${NAME:-default} gives a default.
# All options: docs/reference/configuration.md, or npm run rollcall -- schema

topologies:
  web:
    interval: 5s # polling interval
    sources:
      - static: { nodes: [app@10.0.0.1, app@10.0.0.2, app@10.0.0.3] }

      # Every address behind a DNS name is a node, here app@<address>:
      # - dns: { query: web.internal, basename: app }

      # Get the nodes from a deployed discovery function:
      # - function: { url: https://discovery.example.com, token: "${ROLLCALL_TOKEN}" }

      # Run any program that prints node names:
      # - exec: { command: [./list-nodes.sh] }

    # Also disconnect a running node once the sources have lacked it for `grace`, as libcluster does:
    # policy: { disconnect: absent, grace: 1m }

# The next three sections are for the agent. The usual way to run it is as a controller: one process that connects all nodes to each other.
# The alternative is a sidecar beside each node (mode: sidecar).

# The node that `plan` and a sidecar act for. Default: ROLLCALL_NODE, then RELEASE_NODE. Remove this line for a controller, which has its own name.
node: app@10.0.0.1

# distribution:
#   beam: { mode: controller, cookie: "${RELEASE_COOKIE}" }

# agent:
#   listen: 127.0.0.1:8788 # /healthz, /readyz, /metrics, /v1/plan
#   state: rollcall-state.json # keeps the agent's state across restarts

# Who may call the discovery function. `local` is for a trial: it admits every program on this machine, also a proxy.
auth: local
# To serve other machines, replace that line with tokens. To generate an entry: npm run rollcall -- token
# auth:
#   - { name: agents, sha256: "…", topologies: [web], verbs: [read, plan] }
