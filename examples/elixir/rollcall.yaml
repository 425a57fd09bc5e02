# The discovery function. Without `auth`, it serves only this machine.
topologies:
  web:
    sources:
      - registry: { store: memory }
log: { level: warn }
