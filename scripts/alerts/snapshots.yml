# Snapshots that take long: one goes on, one stands still, and one begins again. Written by hand.
rule_files: [../../deploy/monitoring/alerts.yml]
tests:
  - interval: 30s
    promql_expr_test:
      - expr: max by (alertname, instance) (max_over_time(ALERTS{alertstate="firing"}[1d]))
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuintoNodeNotReady",instance="still"}', value: 1}
          - {labels: '{alertname="QuintoReplicaBehind",instance="again"}', value: 1}
    input_series:
      - {series: 'kinto_raft_leader{job="quinto",instance="n1"}', values: '1+0x40'}
      - {series: 'kinto_cluster_replica{job="quinto",instance="again",zone="us"}', values: '1+0x40'}
      - {series: 'kinto_ready{job="quinto",instance="on"}', values: '0+0x40'}
      - {series: 'kinto_cluster_snapshot_received_bytes{job="quinto",instance="on"}', values: '0+9x40'}
      - {series: 'kinto_ready{job="quinto",instance="still"}', values: '0+0x40'}
      - {series: 'kinto_cluster_snapshot_received_bytes{job="quinto",instance="still"}', values: '0+9x9 81+0x30'}
      - {series: 'kinto_ready{job="quinto",instance="again"}', values: '0+0x40'}
      - {series: 'kinto_cluster_snapshot_received_bytes{job="quinto",instance="again"}', values: '0+9x19 0+9x20'}
