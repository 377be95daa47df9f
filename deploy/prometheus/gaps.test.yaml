# Tests that a missing series resolves no alert, and that a removed cluster does not page for ever.
rule_files: [primacy.rules.yaml]
evaluation_interval: 1m

tests:
  - name: Primacy is down, starts, and then reports that the commits are back
    interval: 1m
    input_series:
      - series: up{job="primacy",instance="w1"}
        values: 1x2 0x19 1x9
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x2 stale _x19 1x9
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 1x2 stale _x19 0 1x8
      - series: primacy_cluster_status{job="primacy",instance="w1",cluster="orders",state="starting"}
        values: _x23 1 stale
      - series: primacy_losses{job="primacy",instance="w1",cluster="orders"}
        values: 1x2 stale _x19 0 1 0x7
      - series: primacy_lost_transactions{job="primacy",instance="w1",cluster="orders"}
        values: 17x2 stale _x19 0 17 0x7
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="LostCommits"}[24m30s])
        eval_time: 24m
        exp_samples:
          - labels: '{alertname="LostCommits", alertstate="firing", cluster="orders", job="primacy", severity="critical"}'
            value: 25
    alert_rule_test:
      - eval_time: 20m
        alertname: LostCommits
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders }
            exp_annotations:
              summary: "orders has lost commits: at least 17 transactions are missing."
              description: The command 'primacy status' shows how much is missing, the last copy and the next step.
              runbook_url: http://primacy:9432/docs/paged#lost-commits
      - { eval_time: 25m, alertname: LostCommits, exp_alerts: [] }

  - name: An alert outlasts days without its Primacy, although another one of the job runs
    interval: 1m
    input_series:
      - series: up{job="primacy",instance="w1"}
        values: 1x2 0x1600
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x2 stale
      - series: primacy_build_info{job="primacy",instance="w2"}
        values: 1x1600
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 0x2 stale
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="no-primary"}
        values: 1x2 stale
    promql_expr_test:
      - expr: count(ALERTS{alertname=~"NoPrimary|PrimacyWatcherIsDown",alertstate="firing"})
        eval_time: 26h
        exp_samples: [{ labels: "{}", value: 2 }]

  - name: The alerts of a removed cluster end after ten minutes, and one that was pending never fires
    interval: 1m
    input_series:
      - series: up{job="primacy",instance="w1"}
        values: 1x20
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x20
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 0x2 stale
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="no-primary"}
        values: 1x2 stale
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="blind"}
        values: 0 0 1 stale
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{severity="critical"} or ALERTS{alertname="Blind"})
        eval_time: 11m
        exp_samples: [{ labels: '{alertname="NoPrimary"}', value: 1 }]
      - expr: ALERTS{severity="critical"}
        eval_time: 13m
        exp_samples: []

  - name: A split is fenced, one primary stops answering, and Primacy resolves its own alert
    interval: 1m
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x9
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 2x6 1 1
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0x6 stale
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db2"}
        values: 0x9
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: 1x6 0 0
      - series: primacy_incident_firing{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: 1x7 stale
      - series: primacy_split_writable_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 2 1x5 stale
      - series: primacy_instance_fenced{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0 1x5 stale
      - series: primacy_cluster_diverged_bytes{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0x6 stale
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="MultiplePrimaries"}', value: 1 }
          - { labels: '{alertname="TwoOrMorePrimaries"}', value: 1 }
      - { expr: ALERTS, eval_time: 8m, exp_samples: [] }
    alert_rule_test:
      - { eval_time: 1m, alertname: PrimariesOverlap, exp_alerts: [] }
      - eval_time: 1m
        alertname: MultiplePrimaries
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: multiple-primaries }
            exp_annotations:
              summary: The split of orders is contained.
              description: >-
                Only one primary of orders accepts writes. No more writes are lost. db1 is fenced. Primacy shows which
                one to keep, if that can be determined.
              runbook_url: http://primacy:9432/docs/paged#multiple-primaries
      - eval_time: 6m
        alertname: TwoOrMorePrimaries
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders }
            exp_annotations:
              summary: orders has had 2 primaries for five minutes.
              description: >-
                2 servers of orders report that they are not in recovery. db1 is fenced, and accepts no writes. If
                MultiplePrimaries is not firing as well, one of them belongs to another database system.
              runbook_url: http://primacy:9432/docs/paged#multiple-primaries
      - eval_time: 7m
        alertname: MultiplePrimaries
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: multiple-primaries }
            exp_annotations:
              summary: The split of orders is not known to be over.
              description: >-
                Primacy or one of the primaries of orders does not respond, or the split has just ended. Primacy shows
                which one to keep, if that can be determined.
              runbook_url: http://primacy:9432/docs/paged#multiple-primaries

  - name: A blind instance does not end the alert of one that misses a scrape, but does when that stays down
    interval: 1m
    input_series:
      - series: up{job="primacy",instance="w1"}
        values: 1x2 0x20
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x2 stale
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 1x2 stale
      - series: primacy_losses{job="primacy",instance="w1",cluster="orders"}
        values: 1x2 stale
      - series: primacy_build_info{job="primacy",instance="w2"}
        values: 1x23
      - series: primacy_cluster_primaries{job="primacy",instance="w2",cluster="orders"}
        values: 0x23
      - series: primacy_losses{job="primacy",instance="w2",cluster="orders"}
        values: 0x23
    promql_expr_test:
      - expr: count(ALERTS{alertname="LostCommits"})
        eval_time: 5m
        exp_samples: [{ labels: "{}", value: 1 }]
      - { expr: 'ALERTS{alertname="LostCommits"}', eval_time: 14m, exp_samples: [] }

  - name: A dead instance of other clusters does not keep the alerts of a removed one
    interval: 1m
    input_series:
      - series: up{job="primacy",instance="w1"}
        values: 1 0x20
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1 stale
      - series: primacy_build_info{job="primacy",instance="w2"}
        values: 1x20
      - series: primacy_cluster_primaries{job="primacy",instance="w2",cluster="orders"}
        values: 1x2 stale
      - series: primacy_losses{job="primacy",instance="w2",cluster="orders"}
        values: 1x2 stale
    promql_expr_test:
      - { expr: 'ALERTS{alertname="LostCommits"}', eval_time: 14m, exp_samples: [] }

  - name: The outdated verdict of a cluster that is no longer checked does not claim that two members accept writes
    interval: 1m
    input_series:
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 2x3
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: 1x3
      - series: primacy_split_writable_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 1 1 stale
      - series: primacy_cluster_status{job="primacy",instance="w1",cluster="orders",state="unknown"}
        values: _ _ 3 3
    alert_rule_test:
      - eval_time: 3m
        alertname: MultiplePrimaries
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: multiple-primaries }
            exp_annotations:
              summary: The split of orders is not known to be over.
              description: >-
                Primacy or one of the primaries of orders does not respond, or the split has just ended. Primacy shows
                which one to keep, if that can be determined.
              runbook_url: http://primacy:9432/docs/paged#multiple-primaries

  - name: An alert that is kept open states no amount of WAL
    interval: 1m
    input_series:
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: 1 0
      - series: primacy_incident_firing{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: 1 1
      - series: primacy_cluster_diverged_bytes{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 4096 stale
    alert_rule_test:
      - eval_time: 1m
        alertname: PrimariesDiverged
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders }
            exp_annotations:
              summary: The primaries of orders have diverged.
              description: >-
                Both primaries of orders have written past the fork. Back up the side that will be discarded before it
                is rewound or replaced.
              runbook_url: http://primacy:9432/docs/paged#multiple-primaries
