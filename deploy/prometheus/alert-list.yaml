# The main alerts without recording rules, as an entry for _data/rules.yml of
# https://github.com/samber/awesome-prometheus-alerts. To run Prometheus, use primacy.rules.yaml.
name: Primacy
slug: primacy
rules:
  - name: Primacy multiple primaries
    description: Several members of the PostgreSQL cluster {{ $labels.cluster }} accept writes.
    query: max by (job, cluster) (primacy_cluster_verdict{verdict="multiple-primaries"}) == 1
    severity: critical
  - name: Primacy no primary
    description: No member of the PostgreSQL cluster {{ $labels.cluster }} accepts writes.
    query: max by (job, cluster) (primacy_cluster_verdict{verdict="no-primary"}) == 1
    severity: critical
    for: 1m
  - name: Primacy standby on losing branch
    description: A standby of {{ $labels.cluster }} has diverged from its primary.
    query: max by (job, cluster) (primacy_cluster_verdict{verdict="standby-on-losing-branch"}) == 1
    severity: critical
    for: 1m
  - name: Primacy blind
    description: Too few members of {{ $labels.cluster }} respond to detect a split brain.
    query: min by (job, cluster) (primacy_cluster_verdict{verdict="blind"}) == 1
    severity: warning
    for: 1m
  - name: Primacy not ready for failover
    description: A failover of {{ $labels.cluster }} would fail or cause damage.
    query: max by (job, cluster) (primacy_failover_ready) == 0
    severity: warning
    for: 15m
