# statefulset.yaml sets POD_NAME, and mounts the Secret with the app's cookie.
distribution:
  beam:
    mode: controller
    # rollcall reloads this file when the Secret changes, without a restart.
    cookieFile: /var/run/secrets/erlang/cookie
    # The name that nodes call at boot. It resolves in this namespace, through the Service in network.yaml.
    boot: "boot@${POD_NAME}.rollcall"
    # No node runs in this pod, so rollcall can serve its epmd.
    epmd: { serve: true }
topologies:
  app:
    sources:
      # The pods with this label. rollcall asks each pod for its node name.
      - kubernetes: { resource: pods, selector: app=app }
agent:
  # The kubelet sends its probes from outside the pod, so a loopback address is not enough. If pods have IPv6 only, write "[::]:8788".
  listen: 0.0.0.0:8788
  state: /var/lib/rollcall/state.json
