# The discovery function. With `auth: local`, it serves only this machine.
auth: local
topologies:
  web:
    sources:
      - registry: { store: memory, ttl: 3m } # a lease must outlast two periods of the job
log: { level: error }
