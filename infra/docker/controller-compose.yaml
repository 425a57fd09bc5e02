# The rollcall controller. Include this file in the project's Compose file.
# Run one container: nodes that boot together must call the same one.
services:
  app-rollcall:
    build: .
    # The controller's node name contains its host name, and Erlang never frees a node name.
    hostname: app-rollcall
    restart: unless-stopped
    environment:
      RELEASE_COOKIE: ${RELEASE_COOKIE:?set it to the cookie of the nodes, for example in .env}
    networks:
      # Nodes with long names can call only a host with a dot.
      default: { aliases: [app-rollcall.internal] }
    volumes:
      - app-rollcall:/var/lib/rollcall
    # docker compose up waits for this check, so it must not depend on the cluster, as /readyz does.
    # -Y off ignores a proxy.
    healthcheck:
      test: [CMD, wget, -q, -Y, "off", -O, /dev/null, "http://127.0.0.1:8788/healthz"]
      interval: 5s
      start_period: 30s
volumes:
  app-rollcall:
