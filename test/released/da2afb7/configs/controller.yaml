# Nodes in DNS
distribution:
  beam: { mode: controller, cookie: "${RELEASE_COOKIE}" }
topologies:
  web:
    sources:
      - dns: { query: app.internal, basename: app }
---
# One of two controllers, with a fixed name and a state file, for nodes without epmd
node: rollcall@one
distribution:
  beam: { mode: controller, cookie: "${RELEASE_COOKIE}", port: 9100 }
topologies:
  web:
    sources:
      - kubernetes: { resource: pods, selector: app=app, basename: app }
    policy: { minPeers: 4 }
agent: { listen: 127.0.0.1:8788, state: /var/lib/rollcall/state.json }
---
# Nodes on this machine, with epmd on another port
distribution:
  beam: { mode: controller, cookie: "${RELEASE_COOKIE}", epmd: { port: 4370 } }
topologies:
  web:
    sources:
      - epmd: { hosts: [127.0.0.1] }
