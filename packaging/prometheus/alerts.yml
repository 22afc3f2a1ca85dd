# Prometheus alert rules. WaggleDown expects the scrape job to be named "waggle".
groups:
  - name: waggle
    rules:
      - alert: WaggleDown
        expr: up{job="waggle"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: Check the process, its --http address and the scrape token.

      - alert: WaggleCheckCritical
        expr: waggle_health_check_status == 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Health check {{ $labels.check }} is critical"
          description: Run `waggle health` for the evidence and the remedy.

      - alert: WaggleShardUnreachable
        expr: >
          waggle_cluster_shard_served == 0
          or waggle_health_check_status{check=~"cluster_shard|joins"} > 0
        for: 20s
        labels: {severity: critical}
        annotations:
          summary: "Clients cannot reach a shard or join a swarm"
          description: Run `waggle health` and, in a cluster, `waggle cluster status`.

      - alert: WaggleCheckWarning
        expr: waggle_health_check_status == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Health check {{ $labels.check }} has a warning"
          description: Run `waggle health` for the evidence and the remedy.

      - alert: WaggleReplicaMismatch
        expr: increase(waggle_inconsistencies_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A sync round found a damaged replica"
          description: Run `waggle doctor` on the agents' stores.

      - alert: WaggleSlowCommits
        expr: histogram_quantile(0.99, rate(waggle_commit_duration_seconds_bucket[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The 99th percentile of commit latency is above 1 s"
          description: Check disk and CPU load.

      - alert: WaggleHighConflictRate
        expr: >
          sum without (code) (rate(waggle_writes_total{code=~"conflict|parked"}[5m]))
          / sum without (code) (rate(waggle_writes_total[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 10% of writes conflict"
          description: Use a CRDT type, a merging policy or a claim for contended keys.

      - alert: WaggleHighErrorRate
        expr: >
          sum without (code) (rate(waggle_writes_total{code=~"rejected|denied|overloaded|unavailable"}[5m]))
          / sum without (code) (rate(waggle_writes_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 5% of writes fail"
          description: Group waggle_writes_total by code, and read the access log.

      - alert: WaggleAgentsLost
        expr: increase(waggle_sessions_expired_total[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Several agents stopped sending heartbeats"
          description: Check their processes and the network.

      - alert: WaggleScheduleFailing
        expr: waggle_schedule_failing == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Schedule {{ $labels.schedule }} fails, or skips its due times for an open task"
          description: See the cause in `waggle schedule ls`.

      - alert: WaggleSnapshotOverdue
        expr: >
          waggle_snapshot_interval_seconds
          unless waggle_snapshot_age_seconds <= 2 * waggle_snapshot_interval_seconds
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no verified snapshot from the last two intervals"
          description: Find the cause in its log, and check the disk of snapshots.directory.

      - alert: WaggleDiskFilling
        expr: predict_linear(waggle_disk_free_bytes[1h], 4 * 3600) < waggle_disk_reserve_bytes
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk will reach its reserve within 4 hours"
          description: Free disk space, or lower limits.log_bytes.
