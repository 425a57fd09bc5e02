# The discovery function. With `auth: local`, it serves only this machine.
auth: local
topologies:
  web:
    sources:
      - registry: { store: memory }
    hosts: [127.0.0.0/8]
log: { level: warn }
