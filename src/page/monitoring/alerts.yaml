# Alerts for Prometheus: add this file to `rule_files`.
groups:
  - name: rainstorm
    rules:
      # The other alerts need metrics from a node, so they are silent when this one fires.
      - alert: RainStormDown
        expr: absent(up{job="rainstorm"} == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'No RainStorm node has answered Prometheus for a minute'
          description: 'Restart the nodes. If they are running, the Targets page of Prometheus shows why scrapes fail.'
      - alert: RainStormNodeUnreachable
        expr: up{job="rainstorm"} == 0 and on () max(up{job="rainstorm"}) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'Node {{ $labels.instance }} has not answered Prometheus for 2 minutes'
          description: 'Its metrics are missing. Check that it runs with `--ui`.'
      - alert: RainStormJobFailed
        expr: max by (job) (rainstorm_job_failed) == 1
        labels: { severity: critical }
        annotations:
          summary: 'Job {{ $labels.job }} has failed'
          description: '`rainstorm jobs` shows the cause. Fix it, then run the job again to resume it.'
      - alert: RainStormJobPaused
        expr: max by (job) (rainstorm_job_outages) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Job {{ $labels.job }} has been waiting for an external system for 5 minutes'
          description: 'The web UI names the system. The job continues when it is available again.'
      - alert: RainStormRecordsMissing
        expr: >-
          max by (job) (rainstorm_health{check="processed", answer="no"}) == 1
          unless max by (job) (rainstorm_job_failed) == 1
          unless max by (job) (rainstorm_job_abandoned) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Records are missing from the results of job {{ $labels.job }}'
          description: 'The web UI shows why, and so does `health.processed` in `rainstorm jobs --json`.'
      - alert: RainStormNotKeepingUp
        expr: >-
          max by (job) (rainstorm_health{check="keeping_up", answer="no"}) == 1
          unless max by (job) (rainstorm_health{check="running", answer="no"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Job {{ $labels.job }} has not kept up with its input for 15 minutes'
          description: '`rainstorm jobs` shows why.'
      # `processed` is left out, because it is unknown for any suspended job.
      - alert: RainStormHealthUnknown
        expr: max by (job) (rainstorm_health{check=~"running|keeping_up", answer="unknown"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'The health of job {{ $labels.job }} has been unknown for 15 minutes'
          description: 'A task may be hanging or restarting. Run `rainstorm tasks {{ $labels.job }}`.'
      # A job without a query has no freshness, which counts as 0.
      - alert: RainStormResultsStale
        expr: >-
          max by (job) (rainstorm_lag_seconds)
          > 30 + (max by (job) (rainstorm_freshness_seconds) or 0 * max by (job) (rainstorm_lag_seconds))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The results of job {{ $labels.job }} have been older than its freshness allows for 5 minutes'
          description: 'They are {{ $value | humanizeDuration }} behind. Run `rainstorm tasks` to find the bottleneck.'
      - alert: RainStormConsumerLagGrowing
        expr: >-
          sum by (job) (rainstorm_consumer_lag_records) > 1000
          > sum by (job) (rainstorm_consumer_lag_records offset 5m)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The Kafka consumer lag of job {{ $labels.job }} has been growing for 10 minutes'
          description: 'It is {{ $value | humanize }} records. Run `rainstorm tasks` to find the bottleneck.'
      # A job that replays old data has a large lag, but a shrinking one.
      - alert: RainStormWatermarkLagGrowing
        expr: >-
          max by (job) (rainstorm_watermark_lag_seconds < +Inf) > 300
          > max by (job) (rainstorm_watermark_lag_seconds offset 5m < +Inf) + 10
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The watermark of job {{ $labels.job }} has been falling behind for 10 minutes'
          description: >-
            It is {{ $value | humanizeDuration }} behind, so windows close late. `rainstorm tasks` names the source
            that holds it back.
      - alert: RainStormNoWatermark
        expr: max by (job) (rainstorm_watermark_lag_seconds) == +Inf
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Job {{ $labels.job }} has had no watermark for 15 minutes, so no window can close'
          description: '`rainstorm tasks` names the source that it waits for.'
      - alert: RainStormJobBehind
        expr: >-
          sum by (job) (rainstorm_source_unread_bytes) > 1e6
          and sum by (job) (deriv(rainstorm_source_unread_bytes[10m])) >= 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Job {{ $labels.job }} has been lagging behind its source for 10 minutes'
          description: 'The backlog is {{ $value | humanize1024 }}B. Run `rainstorm tasks` to find the bottleneck.'
      # increase() misses what a counter reached before its first scrape, also after a restart of the node.
      - alert: RainStormDeadLetters
        expr: >-
          sum by (job, stage) (
            increase(rainstorm_dead_letters_total[5m]) > 0
            or (rainstorm_dead_letters_total > 0 unless rainstorm_dead_letters_total offset 5m)
            or (rainstorm_dead_letters_total > 0 and on (instance) changes(process_start_time_seconds[5m]) > 0)
          )
        labels: { severity: warning }
        annotations:
          summary: 'Records of job {{ $labels.job }} failed in stage {{ $labels.stage }}'
          description: 'They are in the dead-letter queue. List them with `rainstorm dlq ls {{ $labels.job }}`.'
      - alert: RainStormLateRecords
        expr: >-
          sum by (job, stage) (
            increase(rainstorm_late_records_total{outcome="dropped"}[5m]) > 0
            or (rainstorm_late_records_total{outcome="dropped"} > 0 unless rainstorm_late_records_total offset 5m)
            or (
              rainstorm_late_records_total{outcome="dropped"} > 0
              and on (instance) changes(process_start_time_seconds[5m]) > 0
            )
          )
        labels: { severity: warning }
        annotations:
          summary: 'Job {{ $labels.job }} dropped late records in stage {{ $labels.stage }}'
          description: 'They are missing from its results. Raise `late=`, or receive them with `late()` or `on_late=`.'
      - alert: RainStormCopiesMissing
        expr: max(sum by (instance) (rainstorm_points{health=~"short|lost"})) > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: 'Files have been under-replicated for 10 minutes'
          description: >-
            Run `rainstorm members` to find the dead nodes, then restart or replace them. If fewer replicas are
            enough, restart one node with `--copies N`.
      - alert: RainStormNodeDead
        expr: max(rainstorm_members{status="dead"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} node(s) have been down for 2 minutes'
          description: 'Restart them. `rainstorm members` lists a dead node for 10 minutes.'
      # The range keeps one alert firing while a node returns briefly and fails again.
      - alert: RainStormDiskFailed
        expr: max by (member, cause) (max_over_time(rainstorm_disk_failed[150s])) == 1
        labels: { severity: critical }
        annotations:
          summary: 'The disk of node {{ $labels.member }} is {{ $labels.cause }}'
          description: 'Free some space or repair the disk. The node then returns by itself.'
      - alert: RainStormNodeUnfit
        expr: max by (job, member, cause) (rainstorm_node_unfit) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'Node {{ $labels.member }} cannot run {{ $labels.job }}: {{ $labels.cause }}'
          description: 'Other nodes run its tasks. Fix the cause, and restart the node.'
      - alert: RainStormViewStale
        expr: max by (job, table) (rainstorm_view_stale) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'The table {{ $labels.table }} of job {{ $labels.job }} is stale'
          description: 'PostgreSQL cannot refresh its view. `rainstorm jobs` shows the error.'
      - alert: RainStormNoLeader
        expr: max(rainstorm_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'The cluster has had no leader for a minute and cannot schedule or recover jobs'
          description: 'A majority of the voters must be up. List them with `rainstorm voters` and restart the dead ones.'
