# Alert rules for Prometheus. Load them with `rule_files` in prometheus.yml.
groups:
  - name: rollcall
    rules:
      - alert: RollcallDistributionDown
        expr: rollcall_distribution_up == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the agent cannot reach its node (for a controller, any of its nodes)"
          description: The agent cannot change any connection. Check that the node is running and that both use the same cookie.
      - alert: RollcallNotFormed
        expr: rollcall_formed == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: topology {{ $labels.topology }} is not formed"
          description: rollcall status names the missing peers, and why they are not connected.
      - alert: RollcallNodeOutside
        # Only controllers have this metric. Its value is the time at which the node's dials began to fail.
        expr: time() - rollcall_node_outside_timestamp_seconds > 300
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} is not in the cluster ({{ $labels.code }})"
          description: rollcall doctor says why, and how to start the node. If it is gone permanently, remove it from its source.
      - alert: RollcallMissingConnections
        # One agent in the cluster counts them. When it stops, another one does.
        expr: sum without (instance, pod) (rollcall_mesh_missing_connections) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} connections between members are missing"
          description: rollcall status --mesh shows which. A firewall between two nodes is the usual cause.
      - alert: RollcallPartitionHealed
        # The second part is for a controller that healed a partition before its first scrape.
        expr: >
          increase(rollcall_events_total{type="partition_healed"}[1h]) > 0
          or (rollcall_events_total{type="partition_healed"} > 0 unless rollcall_events_total{type="partition_healed"} offset 1h)
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: parts of the cluster ran apart, and are connected again"
          description: The partition_healed event in the controller's log names the sides. Check Mnesia, global names and other shared state.
      - alert: RollcallSourceDown
        # A source that was never queried is not down: it may have `interval: never`.
        expr: rollcall_source_up == 0 and rollcall_source_asked_timestamp_seconds > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: source {{ $labels.source }} of {{ $labels.topology }} is failing"
          description: Its nodes stay connected, but new ones are not found. rollcall look prints the error.
      - alert: RollcallSourceDoubted
        expr: rollcall_source_doubted == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the responses of {{ $labels.source }} are suspect: they lack running nodes, or list no other node"
          description: No node is disconnected because of this source. rollcall look prints what it lists.
      - alert: RollcallGuardUp
        expr: rollcall_guard > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} running members of {{ $labels.topology }} are missing from the sources"
          description: They are disconnected after `confirm` (5 minutes), unless more than half are missing. Check the sources now.
      - alert: RollcallStateNotWritten
        expr: rollcall_trouble{type="state_not_written"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the agent cannot write its state"
          description: After a restart it would know no node until a source responds. Check the free space and the owner of the directory of agent.state.
      - alert: RollcallTrouble
        expr: rollcall_trouble{type!~"state_not_written|paused"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.type }}"
          description: The agent's log has the cause.
      - alert: RollcallPaused
        expr: rollcall_trouble{type="paused"} > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the agent has been paused for an hour"
          description: It connects no node until rollcall resume.
      - alert: RollcallAgentsDisagree
        expr: >
          sum without (type) (
            increase(rollcall_events_total{type=~"agent_replaced|disconnect_disputed|eviction_undone"}[15m])
          ) > 2
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: two agents undo each other's work"
          description: Check that all agents have the same sources, and that each node has only one agent.
  - name: rollcall-function
    # With a scrape every 15 s, the first of these alerts fires within a minute.
    interval: 5s
    rules:
      - alert: RollcallFunctionBlind
        expr: min without (source, outcome) (rollcall_function_source_outcome{outcome="failed"}) == 1
        for: 20s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: all sources of {{ $labels.topology }} are failing at the discovery function"
          description: No node is disconnected, but new nodes are not found. The function's status page and log have the error.
      - alert: RollcallFunctionSourceDown
        expr: rollcall_function_source_outcome{outcome="failed"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: source {{ $labels.source }} of {{ $labels.topology }} is failing at the discovery function"
          description: The function serves the source's last response for `stale` (1 hour). Fix the source before then.
      - alert: RollcallClusterDegraded
        # Without a registry, each instance has only some of the reports.
        expr: max without (instance, status) (rollcall_function_health{status="degraded"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The cluster of {{ $labels.topology }} is degraded"
          description: A node is out, lost or refused, or the cluster is split. rollcall status --url URL names the nodes and the cause.
      - alert: RollcallClusterNotConnected
        # Only topologies whose `alert` is on have this metric. The range bridges a restart of the function.
        expr: min without (instance, pod) (last_over_time(rollcall_function_alert[2m])) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The cluster of {{ $labels.topology }} has not been connected for 5 minutes"
          description: Its nodes may all be down, or unable to reach the discovery function. rollcall status --url URL gives the reason.
      - alert: RollcallFunctionRefuses
        expr: >
          sum without (route, status) (rate(rollcall_function_requests_total{route=~".* /v1/.*", status=~"401|403|429|5.."}[5m]))
          / sum without (route, status) (rate(rollcall_function_requests_total{route=~".* /v1/.*"}[5m])) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the discovery function rejects or fails {{ $value | humanizePercentage }} of the requests"
          description: Its log has the status and the name of the token. Check for an expired token or a failing store.
