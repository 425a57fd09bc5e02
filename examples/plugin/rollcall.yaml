node: "${NODE}"
distribution:
  beam: { mode: member, cookie: "${COOKIE}", listen: 127.0.0.1 }
topologies:
  web:
    sources:
      - "@acme/rollcall-inventory": { url: "${INVENTORY_URL}" }
log: { level: warn }
