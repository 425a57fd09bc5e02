# deployment.yaml sets RELEASE_NODE (the name of this node) and RELEASE_COOKIE.
distribution:
  beam: { mode: sidecar, cookie: "${RELEASE_COOKIE}" }
topologies:
  app:
    sources:
      # The agent watches the API server, so it sees changes at once. It renews the watch every 4 to 5 minutes.
      - kubernetes: { service: app-mesh }
agent:
  # The kubelet sends its probes from outside the pod, so a loopback address is not enough. If pods have IPv6 only, write "[::]:8788".
  # Anyone who can reach the pod can read its health and metrics, but the endpoints are read-only. `rollcall leave` in preStop uses
  # control.sock, in the same directory as the state file.
  listen: 0.0.0.0:8788
  state: /var/lib/rollcall/state.json
