# Alert rules for Prometheus. Scrape each cluster with a job of its own that has "quinto" in its name,
# every 30 seconds or more often. `make soak ONLY=alerts` tests these rules against real faults.
groups:
  - name: quinto
    rules:
      - alert: QuintoClusterDown
        expr: |
          max by (namespace, job) (up{job=~".*quinto.*"}) == 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "No node of {{ $labels.job }} answers."
          runbook: docs/how-to/alerts.md#quintoclusterdown

      - alert: QuintoNoLeader
        expr: |
          max by (namespace, job) (kinto_raft_leader_known) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has no leader and takes no writes."
          runbook: docs/how-to/alerts.md#quintonoleader

      - alert: QuintoNodeDown
        expr: |
          up{job=~".*quinto.*"} == 0 and on (namespace, job) max by (namespace, job) (up) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          runbook: docs/how-to/alerts.md#quintonodedown

      - alert: QuintoMemberSilent
        expr: |
          (kinto_cluster_silent_members > 0 and kinto_raft_leader == 1)
          unless on (namespace, job) up == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The leader of {{ $labels.job }} does not hear all members."
          runbook: docs/how-to/alerts.md#quintomembersilent

      # These two wait for a snapshot that makes progress, but not for a second one.
      - alert: QuintoNodeNotReady
        expr: |
          kinto_ready == 0 and on (namespace, job) max by (namespace, job) (kinto_raft_leader) == 1
          unless on (namespace, job, instance) kinto_cluster_replica == 1
          unless on (namespace, job, instance) (
            changes(kinto_cluster_snapshot_received_bytes[2m]) > 0 and resets(kinto_cluster_snapshot_received_bytes[1h]) == 0)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} runs but cannot serve."
          runbook: docs/how-to/alerts.md#quintonodenotready

      - alert: QuintoReplicaBehind
        expr: |
          kinto_cluster_replica == 1 and on (namespace, job, instance) kinto_ready == 0
          and on (namespace, job) max by (namespace, job) (kinto_raft_leader) == 1
          unless on (namespace, job, instance) (
            changes(kinto_cluster_snapshot_received_bytes[2m]) > 0 and resets(kinto_cluster_snapshot_received_bytes[1h]) == 0)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The replica {{ $labels.instance }}{{ with $labels.zone }} in {{ . }}{{ end }} has only old data."
          runbook: docs/how-to/alerts.md#quintoreplicabehind

      - alert: QuintoLeaderUnstable
        expr: |
          max by (namespace, job) (increase(kinto_raft_elections_total[15m])) > 8
        labels:
          severity: warning
        annotations:
          summary: "The leader of {{ $labels.job }} changes again and again."
          runbook: docs/how-to/alerts.md#quintoleaderunstable

      - alert: QuintoClocksDiffer
        expr: |
          max by (namespace, job) (kinto_cluster_clock_skew_seconds) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The clocks of {{ $labels.job }} differ."
          runbook: docs/how-to/alerts.md#quintoclocksdiffer

      - alert: QuintoDiskLow
        expr: |
          kinto_cluster_free_bytes / kinto_cluster_disk_bytes < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full."
          runbook: docs/how-to/alerts.md#quintodisklow

      - alert: QuintoWritesRefused
        expr: |
          kinto_writable == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no room for writes."
          runbook: docs/how-to/alerts.md#quintowritesrefused

      - alert: QuintoServerErrors
        expr: |
          sum by (namespace, job) (rate(kinto_request_summary_total{job=~".*quinto.*", endpoint!~"heartbeat|lbheartbeat|prometheus_metrics", status=~"50[0-4]"}[2m]))
          / sum by (namespace, job) (rate(kinto_request_summary_total{job=~".*quinto.*", endpoint!~"heartbeat|lbheartbeat|prometheus_metrics"}[2m])) > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "More than 5% of the requests to {{ $labels.job }} fail."
          runbook: docs/how-to/alerts.md#quintoservererrors

      - alert: QuintoWritesSlow
        expr: |
          histogram_quantile(0.9, sum by (namespace, job, le) (rate(kinto_request_duration_seconds_bucket{
            job=~".*quinto.*", method=~"post|put|patch|delete", endpoint=~"(bucket|collection|group|record)-(object|plural)"
          }[2m]))) > 1
          and on (namespace, job) kinto_raft_leader == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Writes to {{ $labels.job }} are slow."
          runbook: docs/how-to/alerts.md#quintowritesslow

      - alert: QuintoLimitReached
        expr: |
          sum by (namespace, job, limit) (rate(kinto_refused_total[2m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} refuses clients because of {{ $labels.limit }}."
          runbook: docs/how-to/alerts.md#quintolimitreached

      - alert: QuintoListenerFailing
        expr: |
          max by (namespace, job, notifier) (kinto_dispatch_failing_partitions{notifier!="(metadata)"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Deliveries to {{ $labels.notifier }} fail."
          runbook: docs/how-to/alerts.md#quintolistenerfailing

      - alert: QuintoListenerBehind
        expr: |
          max by (namespace, job, notifier) (kinto_dispatch_lag) > 10000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.notifier }} is far behind."
          runbook: docs/how-to/alerts.md#quintolistenerbehind

      - alert: QuintoBackupFailing
        expr: |
          max by (namespace, job) (kinto_backup_failing) == 1
          or max by (namespace, job) (kinto_archive_failing * kinto_archive_mine) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Backups of {{ $labels.job }} fail."
          runbook: docs/how-to/alerts.md#quintobackupfailing

      - alert: QuintoBackupOld
        expr: |
          time() - max by (namespace, job) (kinto_backup_last_time_seconds)
          > 2 * max by (namespace, job) (kinto_backup_interval_seconds)
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has no recent backup."
          runbook: docs/how-to/alerts.md#quintobackupold

      - alert: QuintoAttachmentsLost
        expr: |
          max by (namespace, job) (kinto_attachments_lost) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has lost attachments."
          runbook: docs/how-to/alerts.md#quintoattachmentslost

      - alert: QuintoCertificateExpiring
        expr: |
          kinto_tls_certificate_expiry_seconds - time() < 10 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.port }} certificate of {{ $labels.instance }} expires."
          runbook: docs/how-to/alerts.md#quintocertificateexpiring

      - alert: QuintoReloadFailed
        expr: |
          kinto_settings_reload_failed == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has refused its new settings."
          runbook: docs/how-to/alerts.md#quintoreloadfailed
