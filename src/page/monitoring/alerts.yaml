# Alerts for Prometheus: add this file to `rule_files`.
groups:
  - name: rainstorm
    rules:
      - alert: RainStormJobBehind
        expr: >-
          sum by (job) (rainstorm_source_unread_bytes) > 1e6
          and sum by (job) (deriv(rainstorm_source_unread_bytes[10m])) >= 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Job {{ $labels.job }} has been lagging behind its source for 10 minutes'
          description: 'The backlog is {{ $value | humanize1024 }}B. Run `rainstorm tasks` to find the bottleneck.'
      - alert: RainStormDeadLetters
        expr: sum by (job, stage) (increase(rainstorm_dead_letters_total[5m])) > 0
        labels: { severity: warning }
        annotations:
          summary: 'Records of job {{ $labels.job }} failed in stage {{ $labels.stage }}'
          description: 'They are in the dead-letter queue. List them with `rainstorm dlq ls {{ $labels.job }}`.'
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
      - alert: RainStormNoLeader
        expr: max(rainstorm_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'The cluster has had no leader for a minute and cannot schedule or recover jobs'
          description: 'A majority of the voters must be up. List them with `rainstorm voters` and restart the dead ones.'
