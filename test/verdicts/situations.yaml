# What each setup concludes about one node and its peers. situations.ts runs the rows.
#
# `history` has a duration and the state of each peer, for each period since the node started:
#   connected
#   refusing    It runs with another cookie.
#   stopped     It has shut down in order, or never ran. Its host says so.
#   closed      Its host refuses the connection to epmd: it has stopped with its epmd, or a firewall rejects.
#   silent      Its host does not reply.
#   hanging     The dial has not ended yet.
#   replaced    A node with another name runs at its address.
#   -           It does not exist yet.
# The source lists the node, and each peer that is not marked `delisted`. After a semicolon, the source can be `empty`,
# `partial` or `failing`, or an agent can `restart` with its stored state. `minPeers` and `ttl` are unset by default.
# With `registry`, that is the only source, and `register: false` omits the node. Only its own verdicts are checked.
#
# `expect` has the verdicts at the end:
#              ready      fine                        warns (of a peer, in the last period)
#   sidecar    /readyz    `status` exits with 0       the log has a warning
#   controller -          `status` exits with 0       the log has a warning
#   client     `ready`    formed, and no trouble      the log has a warning
#   health     -          `connected`                 `degraded`
# A setup that differs on purpose has its own verdicts in the row, with the reason.

- name: a whole mesh
  history: ['10s: connected, connected']
  expect: { ready: true, fine: true, warns: false }

- name: the only node
  history: ['10s: -']
  expect: { ready: true, fine: true, warns: false }

- name: fewer peers than minPeers
  minPeers: 2
  history: ['10s: connected']
  expect: { ready: false, fine: false, warns: false }

- name: as many peers as minPeers
  minPeers: 2
  history: ['10s: connected, connected']
  expect: { ready: true, fine: true, warns: false }

- name: the first node of a cold start
  history: ['30s: stopped, stopped']
  expect: { ready: true, fine: false, warns: false }

- name: the first node of a cold start, where no epmd runs either
  history: ['30s: closed, closed']
  expect: { ready: true, fine: false, warns: false }

- name: the only node of a registry
  registry: true
  history: ['10s: -']
  expect: { ready: true, fine: true, warns: false }

- name: a node with a lease refuses the connection to epmd
  registry: true
  history: ['90s: stopped, closed']
  expect: { ready: false, fine: false, warns: true }

- name: the lease of such a node expires
  registry: true
  history: ['30s: closed', '60s: closed delisted']
  expect: { ready: true, fine: true, warns: false }

- name: the epmd of a node with a lease says that it has stopped
  registry: true
  history: ['30s: stopped']
  expect: { ready: true, fine: false, warns: false }

- name: another node responds in place of one with a lease
  registry: true
  history: ['30s: replaced']
  expect: { ready: true, fine: false, warns: true }

- name: a node that does not register is alone
  registry: true
  register: false
  history: ['60s: -']
  expect: { ready: false, fine: false, warns: false }

- name: a node that does not register finds its peers stopped
  registry: true
  register: false
  history: ['30s: stopped']
  expect: { ready: false, fine: false, warns: false }

- name: a node that does not register has a peer
  registry: true
  register: false
  history: ['30s: connected']
  expect: { ready: true, fine: true, warns: false }

- name: the first node, with minPeers
  minPeers: 1
  history: ['30s: stopped, stopped']
  expect: { ready: false, fine: false, warns: false }

- name: a new node beside a silent host
  history: ['30s: stopped, silent']
  expect: { ready: false, fine: false, warns: false }

- name: a new node that finds one peer among stale records
  history: ['30s: connected, silent, silent, stopped']
  expect: { ready: true, fine: false, warns: false }
  sidecar: &tolerant
    fine: true
    why: "`status` fails only if an operator is needed now. `status --mesh` fails for any missing node."
  controller: *tolerant

- name: a new node with a wrong cookie
  history: ['30s: refusing, refusing']
  expect: { ready: false, fine: false, warns: true }

- name: a new node with a wrong cookie and minPeers 0
  minPeers: 0
  history: ['30s: refusing, refusing']
  expect: { ready: false, fine: false, warns: true }
  sidecar: &new-cookie
    ready: true
    fine: true
    why: With sidecars, minPeers 0 is the documented way to roll out a new cookie.

- name: two new nodes with the same wrong cookie
  history: ['30s: connected, refusing, refusing, refusing']
  expect: { ready: false, fine: false, warns: true }

- name: two new nodes with the same wrong cookie, beside two old ones
  minPeers: 1
  history: ['30s: connected, refusing, refusing']
  expect: { ready: false, fine: false, warns: true }

- name: two new nodes with the same wrong cookie find each other first
  history: ['5s: connected, hanging, hanging', '30s: connected, refusing, refusing']
  expect: { ready: false, fine: false, warns: true }

- name: two new nodes with the same wrong cookie and minPeers 0
  minPeers: 0
  history: ['30s: connected, refusing, refusing']
  expect: { ready: false, fine: false, warns: true }
  sidecar: *new-cookie

- name: the nodes that refused a new pair fall silent
  history: ['30s: connected, refusing, refusing', '90s: connected, silent, silent']
  expect: { ready: false, fine: false, warns: true }

- name: a new node joins the larger group
  history: ['30s: connected, refusing']
  expect: { ready: true, fine: false, warns: true }
  sidecar: &own-node
    fine: true
    why: A sidecar answers for its own node. The sidecar of the other node fails.

- name: old nodes are outnumbered by new ones with a wrong cookie
  history: ['10s: connected, -, -, -', '30s: connected, refusing, refusing, refusing']
  expect: { ready: true, fine: false, warns: true }
  sidecar:
    fine: true
    why: A sidecar answers for its own node, which has lost no peer.

- name: a stopped node is still listed
  history: ['10s: connected, connected', '50s: connected, stopped']
  expect: { ready: true, fine: false, warns: false }
  sidecar: *tolerant
  controller: *tolerant

- name: a stopped node is listed for longer than a deploy explains
  history: ['10s: connected, connected', '90s: connected, stopped']
  expect: { ready: true, fine: false, warns: true }
  sidecar: *tolerant
  controller: *tolerant

- name: a stopped node is listed within a long TTL
  ttl: 5m
  history: ['10s: connected, connected', '285s: connected, stopped']
  expect: { ready: true, fine: false, warns: false }
  sidecar: *tolerant
  controller: *tolerant

- name: a stopped node is listed for more than three TTLs
  ttl: 40s
  history: ['10s: connected, connected', '150s: connected, stopped']
  expect: { ready: true, fine: false, warns: true }
  sidecar: *tolerant
  controller: *tolerant

- name: a stopped node is listed for more than five minutes
  ttl: 1h
  history: ['10s: connected, connected', '330s: connected, stopped']
  expect: { ready: true, fine: false, warns: true }
  sidecar: *tolerant
  controller: *tolerant

- name: a long TTL does not excuse a wrong cookie
  ttl: 5m
  history: ['15s: connected, refusing']
  expect: { ready: true, fine: false, warns: true }
  sidecar: *own-node

- name: a scale-down
  history: ['10s: connected, connected', '90s: connected, stopped delisted']
  expect: { ready: true, fine: true, warns: false }

- name: a scale-down to one node
  history: ['10s: connected, connected', '90s: stopped delisted, stopped delisted']
  expect: { ready: true, fine: true, warns: false }

- name: the last node, after the other hosts were deleted
  history: ['10s: connected, connected', '20s: silent, silent', '90s: silent delisted, silent delisted']
  expect: { ready: true, fine: true, warns: false }

- name: the last node, after a peer that refused it has vanished
  history: ['30s: refusing', '30s: silent delisted']
  expect: { ready: true, fine: true, warns: false }

- name: the last node, after another app has got the address of its peer
  history: ['10s: connected', '10s: stopped delisted', '90s: replaced delisted']
  expect: { ready: true, fine: true, warns: false }

- name: a delisted peer still refuses a new node
  history: ['5s: hanging', '30s: refusing delisted']
  expect: { ready: false, fine: false, warns: true }
  controller:
    fine: true
    why: The list has a node other than the controller, so it is trusted, and the plan forgets the peer.
  health:
    fine: true
    warns: false
    why: The health is about the listed nodes.

- name: a deploy and a restart while the source is suspect
  history:
    - '10s: connected, connected, connected, -'
    - '10s: connected, connected delisted, connected delisted, -'
    - '10s: connected, connected, connected, connected'
    - '10s: silent delisted, silent delisted, silent delisted, connected'
    - '90s: silent delisted, silent delisted, silent delisted, connected; restart'
  expect: { ready: true, fine: true, warns: false }

- name: the small side of a partition
  history: ['10s: connected, connected, connected, connected', '90s: connected, silent, silent, silent']
  expect: { ready: true, fine: false, warns: true }

- name: the large side of a partition
  history: ['10s: connected, connected, connected, connected', '90s: connected, connected, silent, silent']
  expect: { ready: true, fine: false, warns: true }
  sidecar: *tolerant
  controller: *tolerant

- name: the small side of a partition gets an empty response
  history:
    - '10s: connected, connected, connected, connected'
    - '10s: connected, silent, silent, silent'
    - '30s: connected, silent, silent, silent; empty'
  expect: { ready: true, fine: false, warns: false }

- name: the small side of a partition gets a response that says that it is partial
  history:
    - '10s: connected, connected, connected, connected'
    - '10s: connected, silent, silent, silent'
    - '30s: connected, silent delisted, silent delisted, silent delisted; partial'
  expect: { ready: true, fine: false, warns: false }

- name: the small side of a partition gets a response that lacks a connected node too
  history:
    - '10s: connected, connected, connected, connected'
    - '10s: connected, connected, connected delisted, connected delisted'
    - '10s: connected, connected, connected, connected'
    - '10s: connected, silent, silent, silent'
    - '30s: connected delisted, silent delisted, silent delisted, silent delisted'
  expect: { ready: true, fine: false, warns: false }
  health:
    fine: true
    why: The function keeps no earlier lists, so its verdict is about the listed nodes. `minPeers` guards against this.

- name: a flapping source omits the large side of a partition for a while
  history:
    - '10s: connected, connected, connected, connected'
    - '10s: connected, connected, connected delisted, connected delisted'
    - '10s: connected, connected, connected, connected'
    - '20s: connected, silent delisted, silent delisted, silent delisted'
    - '90s: connected, silent, silent, silent'
  expect: { ready: true, fine: false, warns: true }

- name: the source fails under a whole mesh
  history: ['10s: connected, connected', '90s: connected, connected; failing']
  expect: { ready: true, fine: false, warns: false }
  sidecar: &known-peers
    fine: true
    why: All known nodes are connected. `status` shows the failing source, which has its own warning and alert.
  controller: *known-peers

- name: a new node while the source fails
  history: ['60s: -; failing']
  expect: { ready: false, fine: false, warns: false }
