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
      # Lists the app's pods. If a source has no basename, or a pattern, rollcall asks each pod for its node name.
      - kubernetes: { resource: pods, selector: app=app }
agent:
  # The kubelet sends its probes from outside the pod, so a loopback address is not enough. This one serves both IPv4 and IPv6.
  listen: "[::]:8788"
  # Every pod has a writable /dev/shm, which outlasts a restart of the container. With an emptyDir volume, `kubectl drain` would refuse the pod.
  state: /dev/shm/rollcall/state.json
