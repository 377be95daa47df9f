# Tests of the alerts about Primacy itself: instances that are down or hang, missing clusters and failed notifications.
rule_files: [primacy.rules.yaml]
evaluation_interval: 15s

tests:
  - name: The only instance of a job goes down and comes back
    interval: 15s
    input_series:
      - series: up{job="primacy",instance="w1"}
        values: 1x3 0x20 1x20
      - series: primacy_build_info{job="primacy",instance="w1",version="1"}
        values: 1x3 stale _x19 1x20
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 1x3 stale _x19 1x20
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="stock"}
        values: 1x3 stale _x19 1x20
      - series: primacy_build_info{job="elsewhere",instance="w9",version="1"}
        values: 1x60
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 1m45s
        exp_samples: []
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="PrimacyIsDown", job="primacy"}', value: 1 }
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: []
    alert_rule_test:
      - eval_time: 3m
        alertname: PrimacyIsDown
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy }
            exp_annotations:
              summary: No running Primacy monitors orders stock.
              description: >-
                Prometheus cannot scrape Primacy. A second primary would go undetected. No other alert of Primacy can
                begin or end. Start Primacy; the end of its log has the reason why it stopped.
              runbook_url: http://primacy:9432/docs/paged#primacyisdown

  - name: There has never been an instance, or Prometheus does not find it
    interval: 15s
    input_series:
      - series: up{job="node",instance="n1"}
        values: 1x20
    alert_rule_test:
      - eval_time: 45s
        alertname: PrimacyIsDown
        exp_alerts: []
      - eval_time: 2m
        alertname: PrimacyIsDown
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: No running Primacy monitors any cluster.
              description: >-
                Prometheus cannot scrape Primacy. A second primary would go undetected. No other alert of Primacy can
                begin or end. Start Primacy; the end of its log has the reason why it stopped.
              runbook_url: http://primacy:9432/docs/paged#primacyisdown

  - name: One of two instances goes down, next to a target of the same job that is not Primacy
    interval: 15s
    input_series:
      - series: up{job="primacy",instance="w1"}
        values: 1x3 0x20
      - series: up{job="primacy",instance="w2"}
        values: 1x30
      - series: up{job="primacy",instance="other"}
        values: 0x30
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x3 stale
      - series: primacy_build_info{job="primacy",instance="w2"}
        values: 1x30
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 1x3 stale
      - series: primacy_cluster_primaries{job="primacy",instance="w2",cluster="orders"}
        values: 1x30
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1m45s
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="PrimacyWatcherIsDown", instance="w1"}', value: 1 }
    alert_rule_test:
      - eval_time: 3m
        alertname: PrimacyWatcherIsDown
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, instance: w1 }
            exp_annotations:
              summary: The Primacy instance w1 is unreachable; others of the job primacy are running.
              description: It monitored orders. Its own notifications are not sent either.
              runbook_url: http://primacy:9432/docs/paged#primacywatcherisdown

  - name: A cluster disappears from a running instance, and the alert resolves after an hour
    interval: 1m
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x90
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 1x5 stale
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="stock"}
        values: 1x90
    alert_rule_test:
      - eval_time: 5m
        alertname: ClusterVanished
        exp_alerts: []
      - eval_time: 8m
        alertname: ClusterVanished
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders }
            exp_annotations:
              summary: orders is no longer monitored.
              description: >-
                Primacy is running but no longer exposes metrics of orders, as it did within the last hour. The cluster
                was removed from the configuration or renamed.
              runbook_url: http://primacy:9432/docs/paged#clustervanished
      - eval_time: 70m
        alertname: ClusterVanished
        exp_alerts: []

  - name: A restart and a cluster removed from one of two instances do not fire
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x3 stale 1x20
      - series: primacy_build_info{job="primacy",instance="w2"}
        values: 1x30
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 1x3 stale _x2 1x20
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="stock"}
        values: 1x3 stale
      - series: primacy_cluster_primaries{job="primacy",instance="w2",cluster="stock"}
        values: 1x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m30s
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: []

  - name: An instance hangs and keeps serving old data
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x30
      - series: primacy_build_info{job="primacy",instance="w2"}
        values: 1x30
      - series: primacy_observation_age_seconds{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0x3 15+15x20
      - series: primacy_observation_age_seconds{job="primacy",instance="w1",cluster="orders",server="db2"}
        values: 0x3 15+15x20
      - series: primacy_observation_age_seconds{job="primacy",instance="w2",cluster="orders",server="db1"}
        values: 0.2x30
      # A single server without probes does not mean that the instance hangs.
      - series: primacy_observation_age_seconds{job="primacy",instance="w2",cluster="orders",server="db2"}
        values: 500x30
    alert_rule_test:
      - eval_time: 1m15s
        alertname: PrimacyDoesNotLook
        exp_alerts: []
      - eval_time: 2m
        alertname: PrimacyDoesNotLook
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, instance: w1, cluster: orders }
            exp_annotations:
              summary: orders was last probed 1m 15s ago.
              description: >-
                The Primacy instance w1 responds but no longer probes orders, so its data about the cluster is outdated.
                Use a threshold above 30 s for clusters with a long probe interval.
              runbook_url: http://primacy:9432/docs/paged#primacydoesnotlook

  - name: An instance was frozen, and is scraped before its next probe
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x3 stale _x3 1x10
      - series: primacy_observation_age_seconds{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0.2x3 stale _x3 70 0.2x9
    alert_rule_test:
      - eval_time: 2m
        alertname: PrimacyDoesNotLook
        exp_alerts: []
      - eval_time: 2m30s
        alertname: PrimacyDoesNotLook
        exp_alerts: []

  - name: Notifications are pending and the journal cannot be written
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x30
      - series: primacy_build_info{job="primacy",instance="w2"}
        values: 1x30
      - series: primacy_cluster_primaries{job="primacy",instance="w1",cluster="orders"}
        values: 1x30
      - series: primacy_cluster_primaries{job="primacy",instance="w2",cluster="stock"}
        values: 1x30
      - series: primacy_deliveries_oldest_pending_seconds{job="primacy",instance="w1",receiver="https://hook.example"}
        values: 0x3 15+15x20
      - series: primacy_journal_healthy{job="primacy",instance="w1"}
        values: 1x30
      - series: primacy_journal_healthy{job="primacy",instance="w2"}
        values: 1x9 0x20
    alert_rule_test:
      - eval_time: 1m45s
        alertname: PrimacyCannotTell
        exp_alerts: []
      - eval_time: 3m
        alertname: PrimacyCannotTell
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, instance: w1, receiver: "https://hook.example" }
            exp_annotations:
              summary: The Primacy instance w1 cannot notify https://hook.example.
              description: A notification for https://hook.example is pending. It monitors orders.
              runbook_url: http://primacy:9432/docs/paged#primacycannottell
          - exp_labels: { severity: warning, job: primacy, instance: w2 }
            exp_annotations:
              summary: The Primacy instance w2 cannot write its journal.
              description: After a restart, it would not know which incidents are open. It monitors stock.
              runbook_url: http://primacy:9432/docs/paged#primacycannottell
