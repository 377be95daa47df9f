# Optional alerts about the readiness for a failover and about archiving. They are not in primacy.rules.yaml, because
# many clusters have an obstacle by design, such as a single server.
groups:
  - name: primacy-readiness
    rules:
      - alert: NotReadyForFailover
        expr: max by (job, cluster) (primacy_failover_ready) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} is not ready for a failover.'
          runbook_url: http://primacy:9432/docs/guides/failover#obstacles

      - alert: ArchivingFault
        expr: max by (job, cluster, server, obstacle) (primacy_failover_obstacle{obstacle=~"archive-.+"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }}: {{ $labels.obstacle }} on {{ $labels.server }}.'
          runbook_url: http://primacy:9432/docs/guides/failover#archiving
