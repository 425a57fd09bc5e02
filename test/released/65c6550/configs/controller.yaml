# Addresses in DNS, and names from the nodes
distribution:
  beam: { mode: controller, cookie: "${RELEASE_COOKIE}" }
topologies:
  web:
    sources:
      - dns: { query: app.internal }
---
# Join at boot, with a mounted cookie and a basename pattern
distribution:
  beam:
    mode: controller
    cookieFile: /etc/rollcall-cookie/cookie
    boot: boot@rollcall-0.rollcall
    epmd: { serve: true }
topologies:
  web:
    sources:
      - kubernetes: { resource: pods, selector: app=app, basename: "app-*" }
---
# Plugins from a file and from packages
distribution:
  beam: { mode: controller, cookie: "${RELEASE_COOKIE}" }
topologies:
  web:
    sources:
      - ./hosts.mjs: { hosts: [10.0.0.5, 10.0.0.6] }
      - "@acme/rollcall-inventory": { url: https://inventory.example.com/watch, watch: false }
      - rollcall-nomad/services:
