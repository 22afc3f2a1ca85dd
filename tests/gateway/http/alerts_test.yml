# For `promtool test rules`: every alert fires for the failing instance and none for the healthy one.
rule_files: [../../../packaging/prometheus/alerts.yml]
evaluation_interval: 10s
tests:
  # An outage fires within half a minute of its first sample, and a takeover does not fire.
  - interval: 10s
    input_series:
      - {series: 'waggle_cluster_shard_served{instance="bad"}', values: 1 1 1 0 0 0 0}
      - {series: 'waggle_health_check_status{instance="bad",check="joins"}', values: 0 0 0 1 1 1 1}
      - {series: 'waggle_cluster_shard_served{instance="good"}', values: 1 1 1 1 1 0 0}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertstate="firing",severity="critical"})
        eval_time: 1m
        exp_samples: [{labels: '{instance="bad"}', value: 2}]
  - interval: 1m
    input_series:
      - {series: 'up{job="waggle",instance="bad"}', values: 0+0x30}
      - {series: 'up{job="waggle",instance="good"}', values: 1+0x30}
      - {series: 'waggle_health_check_status{instance="bad",check="writable"}', values: 2+0x30}
      - {series: 'waggle_health_check_status{instance="bad",check="lag"}', values: 1+0x30}
      - {series: 'waggle_health_check_status{instance="good",check="lag"}', values: 0+0x30}
      - {series: 'waggle_inconsistencies_total{instance="bad"}', values: 0+1x30}
      - {series: 'waggle_inconsistencies_total{instance="good"}', values: 1+0x30}
      - {series: 'waggle_commit_duration_seconds_bucket{instance="bad",le="5"}', values: 0+9x30}
      - {series: 'waggle_commit_duration_seconds_bucket{instance="bad",le="+Inf"}', values: 0+9x30}
      - {series: 'waggle_commit_duration_seconds_bucket{instance="good",le="1"}', values: 0+9x30}
      - {series: 'waggle_commit_duration_seconds_bucket{instance="good",le="+Inf"}', values: 0+9x30}
      - {series: 'waggle_writes_total{instance="bad",code="conflict"}', values: 0+1x30}
      - {series: 'waggle_writes_total{instance="bad",code="denied"}', values: 0+1x30}
      - {series: 'waggle_writes_total{instance="good",code="committed"}', values: 0+99x30}
      - {series: 'waggle_writes_total{instance="good",code="conflict"}', values: 0+1x30}
      - {series: 'waggle_writes_total{instance="good",code="denied"}', values: 0+1x30}
      - {series: 'waggle_sessions_expired_total{instance="bad"}', values: 0+1x30}
      - {series: 'waggle_sessions_expired_total{instance="good"}', values: 9+0x30}
      - {series: 'waggle_schedule_failing{instance="bad"}', values: 1+0x30}
      - {series: 'waggle_schedule_failing{instance="good"}', values: 0+0x30}
      - {series: 'waggle_disk_free_bytes{instance="bad"}', values: 900-9x30}
      - {series: 'waggle_disk_free_bytes{instance="good"}', values: 900-1x30}
      - {series: 'waggle_disk_reserve_bytes{instance="bad"}', values: 100+0x30}
      - {series: 'waggle_disk_reserve_bytes{instance="good"}', values: 100+0x30}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{labels: '{instance="bad"}', value: 10}]
  - interval: 1m
    input_series:
      - {series: 'waggle_snapshot_interval_seconds{instance="old"}', values: 60+0x30}
      - {series: 'waggle_snapshot_interval_seconds{instance="none"}', values: 60+0x30}
      - {series: 'waggle_snapshot_interval_seconds{instance="good"}', values: 60+0x30}
      - {series: 'waggle_snapshot_age_seconds{instance="old"}', values: 0+60x30}
      - {series: 'waggle_snapshot_age_seconds{instance="good"}', values: 70+0x30}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{labels: '{instance="old"}', value: 1}, {labels: '{instance="none"}', value: 1}]
