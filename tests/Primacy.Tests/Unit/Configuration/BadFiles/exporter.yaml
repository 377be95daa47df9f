clusters:
  - name: a
    host: a1
exporter:
  queries: [no-such-file.yaml, { a: b }]
  query: q.yaml
  timeout: 10m
  autoDiscoverDatabases: perhaps
  includeDatabases: { a: b }
  constantLabels: team=a,site,server=x,team=b,le=c,__name__=d,exported_cluster=e
  customMetrics:
    one:
      query: [SELECT 1]
      master: maybe
      cache_seconds: 1m
      runonserver: thirteen
      metrics:
        v: { usage: GAUGE }
    two: SELECT 2
    three:
      query: SELECT 3 AS v
      metrics:
        - v: { usage: MAPPEDMETRIC, metric_mapping: { a: b }, pg_version: ">" }
        - w: GAUGE
  collectors: { locks: perhaps, lock: true, stat_statements.limit: 0 }
