# The job of one node, whose name is in RELEASE_NODE. It registers that node, and connects it to the others.
distribution:
  beam: { cookie: "${RELEASE_COOKIE}" }
topologies:
  web:
    interval: 1m # must match the job's schedule
    sources:
      - function: { url: "${ROLLCALL_URL}", register: { ttl: 3m } }
log: { level: error }
