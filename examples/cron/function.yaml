# The discovery function. Without `auth`, it serves only this machine.
topologies:
  web:
    sources:
      - registry: { store: memory, ttl: 3m } # a lease must outlast two periods of the job
log: { level: error }
