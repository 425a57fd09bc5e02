# promtool test rules rules.test.yaml
rule_files: [rules.yaml]
evaluation_interval: 15s
tests:
  - name: a healthy agent raises no alert
    interval: 1m
    input_series:
      - { series: 'rollcall_distribution_up{instance="a"}', values: "1x60" }
      - { series: 'rollcall_formed{instance="a", topology="web"}', values: "1x60" }
      - { series: 'rollcall_mesh_missing_connections{instance="a"}', values: "0x60" }
      - { series: 'rollcall_source_up{instance="a", topology="web", source="dns"}', values: "1x60" }
      - { series: 'rollcall_source_asked_timestamp_seconds{instance="a", topology="web", source="dns"}', values: "1+60x60" }
      - { series: 'rollcall_source_doubted{instance="a", topology="web", source="dns"}', values: "0x60" }
      - { series: 'rollcall_guard{instance="a", topology="web"}', values: "0x60" }
      - { series: 'rollcall_trouble{instance="a", type="state_not_written"}', values: "0x60" }
      - { series: 'rollcall_trouble{instance="a", type="plan_failed"}', values: "0x60" }
      - { series: 'rollcall_trouble{instance="a", type="paused"}', values: "0x60" }
      - { series: 'rollcall_events_total{instance="a", type="eviction_undone"}', values: "0x30 1x30" }
    promql_expr_test:
      - { expr: "count(ALERTS)", eval_time: 60m, exp_samples: [] }

  - name: every fault has its alert, and a short one has none
    interval: 1m
    input_series:
      - { series: 'rollcall_distribution_up{instance="a"}', values: "0x60" }
      # The cause changes, and the node stays outside.
      - { series: 'rollcall_node_outside_timestamp_seconds{instance="a", node="b@h", code="not_registered"}', values: "0x56 stale" }
      - { series: 'rollcall_node_outside_timestamp_seconds{instance="a", node="b@h", code="cookie_rejected"}', values: "_x57 0x10" }
      - { series: 'rollcall_formed{instance="a", topology="web"}', values: "0x60" }
      - { series: 'rollcall_mesh_missing_connections{instance="a"}', values: "3x60" }
      - { series: 'rollcall_source_up{instance="a", topology="web", source="dns"}', values: "0x60" }
      - { series: 'rollcall_source_asked_timestamp_seconds{instance="a", topology="web", source="dns"}', values: "1+60x60" }
      - { series: 'rollcall_source_up{instance="a", topology="web", source="never asked"}', values: "0x60" }
      - { series: 'rollcall_source_asked_timestamp_seconds{instance="a", topology="web", source="never asked"}', values: "0x60" }
      - { series: 'rollcall_source_doubted{instance="a", topology="web", source="dns"}', values: "1x60" }
      - { series: 'rollcall_guard{instance="a", topology="web"}', values: "4x60" }
      - { series: 'rollcall_trouble{instance="a", type="state_not_written"}', values: "1x60" }
      - { series: 'rollcall_trouble{instance="a", type="plan_failed"}', values: "1x60" }
      - { series: 'rollcall_trouble{instance="a", type="paused"}', values: "1x70" }
      - { series: 'rollcall_events_total{instance="a", type="eviction_undone"}', values: "0+1x70" }
      - { series: 'rollcall_events_total{instance="a", type="agent_replaced"}', values: "0x70" }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - { labels: '{alertname="RollcallAgentsDisagree"}', value: 1 }
          - { labels: '{alertname="RollcallDistributionDown"}', value: 1 }
          - { labels: '{alertname="RollcallGuardUp"}', value: 1 }
          - { labels: '{alertname="RollcallMissingConnections"}', value: 1 }
          - { labels: '{alertname="RollcallNodeOutside"}', value: 1 }
          - { labels: '{alertname="RollcallNotFormed"}', value: 1 }
          - { labels: '{alertname="RollcallPaused"}', value: 1 }
          - { labels: '{alertname="RollcallSourceDoubted"}', value: 1 }
          - { labels: '{alertname="RollcallSourceDown"}', value: 1 }
          - { labels: '{alertname="RollcallStateNotWritten"}', value: 1 }
          - { labels: '{alertname="RollcallTrouble"}', value: 1 }
      # None of them fires at the first sign.
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 0m, exp_samples: [] }
    alert_rule_test:
      - alertname: RollcallGuardUp
        eval_time: 5m
        exp_alerts:
          - exp_labels: { instance: a, topology: web, severity: warning }
            exp_annotations:
              summary: "a: 4 running members of web are missing from the sources"
              description: They are disconnected after `confirm` (5 minutes), unless more than half are missing. Check the sources now.
  - name: RollcallPartitionHealed fires for an hour, also if the first scrape has the event already
    interval: 1m
    input_series:
      - { series: 'rollcall_events_total{instance="old", type="partition_healed"}', values: "0x70 1x90" }
      - { series: 'rollcall_events_total{instance="new", type="partition_healed"}', values: "_x70 1x90" }
      - { series: 'rollcall_events_total{instance="whole", type="partition_healed"}', values: "0x160" }
    promql_expr_test:
      - { expr: "count(ALERTS)", eval_time: 69m, exp_samples: [] }
      - expr: count by (instance) (ALERTS{alertname="RollcallPartitionHealed", alertstate="firing"})
        eval_time: 75m
        exp_samples:
          - { labels: '{instance="new"}', value: 1 }
          - { labels: '{instance="old"}', value: 1 }
      - { expr: "count(ALERTS)", eval_time: 140m, exp_samples: [] }
  - name: RollcallFunctionBlind fires within a minute, and only if all sources of a topology fail
    interval: 15s
    input_series:
      - { series: 'rollcall_function_source_outcome{topology="web", source="dns", outcome="failed"}', values: "0 1x40" }
      - { series: 'rollcall_function_source_outcome{topology="jobs", source="dns", outcome="failed"}', values: "0 1x40" }
      - { series: 'rollcall_function_source_outcome{topology="jobs", source="ec2", outcome="failed"}', values: "0x41" }
      - { series: 'rollcall_function_requests_total{route="GET /v1/topologies", status="200"}', values: "0+9x41" }
      - { series: 'rollcall_function_requests_total{route="GET /v1/topologies", status="401"}', values: "0+1x41" }
    promql_expr_test:
      - expr: count by (alertname, topology) (ALERTS{alertstate="firing"})
        eval_time: 45s
        exp_samples: [{ labels: '{alertname="RollcallFunctionBlind", topology="web"}', value: 1 }]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="RollcallFunctionBlind"}', value: 1 }
          - { labels: '{alertname="RollcallFunctionRefuses"}', value: 1 }
          - { labels: '{alertname="RollcallFunctionSourceDown"}', value: 2 }
  - name: RollcallClusterDegraded fires once for a topology, and not for a deploy
    interval: 15s
    input_series:
      - { series: 'rollcall_function_health{instance="a", topology="web", status="degraded"}', values: "0 1x8 0x8" }
      - { series: 'rollcall_function_health{instance="b", topology="web", status="degraded"}', values: "0 1x8 0x8" }
      - { series: 'rollcall_function_health{instance="a", topology="jobs", status="degraded"}', values: "0x18" }
      - { series: 'rollcall_function_health{instance="a", topology="jobs", status="unknown"}', values: "1x18" }
    promql_expr_test:
      - expr: count by (alertname, topology) (ALERTS{alertstate="firing"})
        eval_time: 90s
        exp_samples: [{ labels: '{alertname="RollcallClusterDegraded", topology="web"}', value: 1 }]
      - { expr: "count(ALERTS)", eval_time: 3m, exp_samples: [] }
  - name: RollcallClusterNotConnected fires after five minutes in which no instance saw the cluster connected
    interval: 1m
    input_series:
      - { series: 'rollcall_function_alert{instance="a", pod="a", topology="dead"}', values: "0 1x9 0" }
      - { series: 'rollcall_function_alert{instance="b", pod="b", topology="dead"}', values: "0 1x9 0" }
      - { series: 'rollcall_function_alert{instance="a", pod="a", topology="restarted"}', values: "0 1 1 stale" }
      - { series: 'rollcall_function_alert{instance="b", pod="b", topology="restarted"}', values: "_x4 1x6 0" }
      - { series: 'rollcall_function_alert{instance="a", pod="a", topology="alive"}', values: "1x11" }
      - { series: 'rollcall_function_alert{instance="b", pod="b", topology="alive"}', values: "0x11" }
      - { series: 'rollcall_function_alert{instance="a", pod="a", topology="deploying"}', values: "1x3 0 1x3 0x2" }
      - { series: 'rollcall_function_health{instance="a", topology="not opted in", status="connected"}', values: "0x11" }
      - { series: 'rollcall_function_health{instance="a", topology="not opted in", status="unknown"}', values: "1x11" }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 5m45s, exp_samples: [] }
      - expr: count by (alertname, topology) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="RollcallClusterNotConnected", topology="dead"}', value: 1 }
          - { labels: '{alertname="RollcallClusterNotConnected", topology="restarted"}', value: 1 }
      - { expr: "count(ALERTS)", eval_time: 11m, exp_samples: [] }
