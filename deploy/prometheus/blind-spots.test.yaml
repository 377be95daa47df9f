# Situations in which commonly used rules fail, with the behaviour of our rules on the same series.
rule_files: [primacy.rules.yaml]
evaluation_interval: 15s

tests:
  # count(pg_replication_is_replica == 0) >= 2 without labels counts the primaries of all clusters together.
  - name: Two healthy clusters do not count as a split-brain
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x40
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0x40
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="stock",server="db2"}
        values: 0x40
    promql_expr_test:
      - expr: count(pg_replication_is_replica == 0) >= 2
        eval_time: 8m
        exp_samples: [{ labels: "{}", value: 2 }]
      - expr: ALERTS
        eval_time: 8m
        exp_samples: []

  # count by (cluster) (… == 0) resolves during a partition, because the isolated primary is missing.
  - name: One primary of a split-brain becomes unreachable
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x60
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0x10 stale
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db2"}
        values: 1x3 0x50
      - series: primacy_instance_up{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 1x10 0x40
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: 0x3 1x6 0x50
      - series: primacy_incident_firing{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: _x4 1x20 stale
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="isolated-primary-suspected"}
        values: 0x10 1x50
    promql_expr_test:
      - expr: count by (cluster) (pg_replication_is_replica == 0) >= 2
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="MultiplePrimaries", cluster="orders"}', value: 1 }
          - { labels: '{alertname="IsolatedPrimarySuspected", cluster="orders"}', value: 1 }
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="IsolatedPrimarySuspected", cluster="orders"}', value: 1 }

  # count by (cluster) (… == 0) != 1 has no series without a primary, and does not distinguish the two emergencies.
  - name: A missing primary has its own alert
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x40
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 1x40
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db2"}
        values: 1x40
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 0x40
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="no-primary"}
        values: 1x40
    promql_expr_test:
      - expr: count by (cluster) (pg_replication_is_replica == 0) != 1
        eval_time: 5m
        exp_samples: []
      - expr: job_cluster:primacy_cluster_primaries:max != 1
        eval_time: 5m
        exp_samples: [{ labels: 'job_cluster:primacy_cluster_primaries:max{cluster="orders", job="primacy"}', value: 0 }]
      - expr: job_cluster:pg_replication_primaries:count
        eval_time: 5m
        exp_samples: [{ labels: 'job_cluster:pg_replication_primaries:count{cluster="orders", job="primacy"}', value: 0 }]
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="NoPrimary", cluster="orders"}', value: 1 }]

  # A delay of five minutes hides shorter split-brains, and most of the damage happens in the first minutes.
  - name: A split-brain fires on the first scrape
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x40
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0x40
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db2"}
        values: 1x7 0 1x30
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: 0x7 1 0x30
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="MultiplePrimaries"}', value: 1 }]

  # Series from different scrape times show two primaries or none during every switchover, which leads to long silences.
  - name: A switchover does not fire
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x40
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0x7 stale _x1 1x30
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db2"}
        values: 1x8 0x30
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 1x7 0 1x30
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="switchover-in-progress"}
        values: 0x7 1x2 0x30
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="no-primary"}
        values: 0x7 1 0x30
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="healthy"}
        values: 1x7 0x2 1x30
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[10m])
        eval_time: 9m
        exp_samples: []

  # Two Primacy instances expose every server twice.
  - name: A primary monitored by two instances counts once
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x40
      - series: primacy_build_info{job="primacy",instance="w2"}
        values: 1x40
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0x40
      - series: pg_replication_is_replica{job="primacy",instance="w2",cluster="orders",server="db1"}
        values: 0x40
    promql_expr_test:
      - expr: count by (cluster) (pg_replication_is_replica == 0) >= 2
        eval_time: 8m
        exp_samples: [{ labels: '{cluster="orders"}', value: 2 }]
      - expr: ALERTS
        eval_time: 8m
        exp_samples: []

  # Other exporters use the same metric names but not the same labels.
  - name: Series of other exporters are not counted
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x40
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0x40
      - series: pg_replication_is_replica{job="postgres",instance="db1:9187",server="db1:5432"}
        values: 0x40
      - series: pg_replication_is_replica{job="postgres",instance="db9:9187",server="db9:5432"}
        values: 0x40
    promql_expr_test:
      - expr: ALERTS
        eval_time: 8m
        exp_samples: []

  # An isolated instance must not resolve the alert of the other one, and both cause a single alert.
  - name: A split-brain seen by one of two instances fires once
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x40
      - series: primacy_build_info{job="primacy",instance="w2"}
        values: 1x40
      - series: primacy_build_info{job="primacy",instance="w3"}
        values: 1x40
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: 1x40
      - series: primacy_cluster_verdict{job="primacy",instance="w2",cluster="orders",verdict="multiple-primaries"}
        values: 0x40
      - series: primacy_cluster_verdict{job="primacy",instance="w3",cluster="orders",verdict="multiple-primaries"}
        values: 1x40
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="MultiplePrimaries"}', value: 1 }]

  # Cluster names may be used more than once.
  - name: Clusters with the same name in two jobs are separate
    interval: 15s
    input_series:
      - series: primacy_build_info{job="east",instance="w1"}
        values: 1x40
      - series: primacy_build_info{job="west",instance="w2"}
        values: 1x40
      - series: pg_replication_is_replica{job="east",instance="w1",cluster="orders",server="db1"}
        values: 0x40
      - series: pg_replication_is_replica{job="west",instance="w2",cluster="orders",server="db2"}
        values: 0x40
      - series: primacy_cluster_verdict{job="west",instance="w2",cluster="orders",verdict="multiple-primaries"}
        values: 1x40
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS)
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="MultiplePrimaries", job="west"}', value: 1 }]

  # sum(patroni_primary) > 1 and similar rules rely on the HA manager.
  - name: A split-brain fires although the HA manager reports one primary
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x40
      - series: primacy_manager_primary{job="primacy",instance="w1",cluster="orders",manager="patroni",source="http://db2:8008",server="db2"}
        values: 1x40
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: 1x40
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="manager-disagrees"}
        values: 1x40
    promql_expr_test:
      - expr: sum by (cluster) (primacy_manager_primary) > 1
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="MultiplePrimaries"}', value: 1 }
          - { labels: '{alertname="ManagerDisagrees"}', value: 1 }

  # There is exactly one primary among the reachable members, but most members are unreachable.
  - name: One primary is not sufficient while other members are unreachable
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x40
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0x40
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 1x40
      - series: primacy_cluster_members_unseen{job="primacy",instance="w1",cluster="orders"}
        values: 2x40
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="blind"}
        values: 1x40
    promql_expr_test:
      - expr: count by (cluster) (pg_replication_is_replica == 0) != 1
        eval_time: 5m
        exp_samples: []
      - expr: job_cluster:primacy_cluster_members_unseen:max
        eval_time: 5m
        exp_samples: [{ labels: 'job_cluster:primacy_cluster_members_unseen:max{cluster="orders", job="primacy"}', value: 2 }]
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="Blind", cluster="orders"}', value: 1 }]

  # An alert on the metrics of an instance resolves when the instance stops.
  - name: Losing the instance that reported a split-brain fires another alert
    interval: 15s
    input_series:
      - series: up{job="primacy",instance="w1"}
        values: 1x7 0x40
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x7 stale
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 2x7 stale
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: 1x7 stale
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m30s
        exp_samples: [{ labels: '{alertname="MultiplePrimaries"}', value: 1 }]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="MultiplePrimaries"}', value: 1 }
          - { labels: '{alertname="PrimacyIsDown"}', value: 1 }
