# A function that browsers may call, with a token that expires
topologies:
  web:
    sources:
      - registry: { store: memory }
auth:
  - { name: agents, sha256: a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1, until: 2099-01-01 }
cors: [https://dashboard.example.com]
---
# An agent that reads its token from a file
topologies:
  web:
    sources:
      - function: { url: https://discovery.example.com, tokenFile: /run/secrets/rollcall-token }
