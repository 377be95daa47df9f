# Tests of the alerts about clusters: when they fire, with their complete text, and when they do not.
rule_files: [primacy.rules.yaml]
evaluation_interval: 15s

tests:
  - name: Two primaries, first without and then with writes on the older one
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x60
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries"}
        values: 0x3 1x7 0x40
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="stock",verdict="multiple-primaries"}
        values: 0x60
      - series: primacy_cluster_sub_kind{job="primacy",instance="w1",cluster="orders",verdict="multiple-primaries",sub_kind="returned",proven="false"}
        values: _x4 1x7
      - series: primacy_cluster_diverged_bytes{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: _x4 0x3 2048x3 stale
      - series: primacy_cluster_diverged_bytes{job="primacy",instance="w1",cluster="orders",server="db2"}
        values: _x4 56x3 4096x3 stale
      - series: primacy_branch_bytes{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: _x4 0x3 2048x3 stale
      - series: primacy_branch_bytes{job="primacy",instance="w1",cluster="orders",server="db2"}
        values: _x4 56x3 4096x3 stale
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 45s
        exp_samples: []
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="MultiplePrimaries", cluster="orders"}', value: 1 }
          - { labels: '{alertname="PrimariesOverlap", cluster="orders"}', value: 1 }
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 2m15s
        exp_samples:
          - { labels: '{alertname="MultiplePrimaries", cluster="orders"}', value: 1 }
          - { labels: '{alertname="PrimariesDiverged", cluster="orders"}', value: 1 }
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
    alert_rule_test:
      - eval_time: 2m15s
        alertname: MultiplePrimaries
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: multiple-primaries }
            exp_annotations:
              summary: orders has more than one primary.
              description: >-
                2 members of orders accept writes, and every further write increases the data loss. Cause: perhaps
                returned. db2 has written 4kiB past the fork. db1 has written 2kiB past the fork. Primacy shows which
                one to keep, if that can be determined.
              runbook_url: http://primacy:9432/docs/paged#multiple-primaries
      - eval_time: 1m
        alertname: PrimariesOverlap
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders }
            exp_annotations:
              summary: orders has two primaries, and the older one has no writes of its own yet.
              description: >-
                Stop the older primary of orders now to avoid data loss. From its next commit on, data will be lost.
              runbook_url: http://primacy:9432/docs/paged#multiple-primaries
      - eval_time: 2m15s
        alertname: PrimariesOverlap
        exp_alerts: []
      - eval_time: 1m
        alertname: PrimariesDiverged
        exp_alerts: []
      - eval_time: 2m15s
        alertname: PrimariesDiverged
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders }
            exp_annotations:
              summary: "The primaries of orders have diverged: at least 2kiB of WAL exist on one side only."
              description: >-
                Both primaries of orders have written past the fork. Back up the side that will be discarded before it
                is rewound or replaced.
              runbook_url: http://primacy:9432/docs/paged#multiple-primaries

  - name: TwoOrMorePrimaries fires after five minutes
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x60
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db1"}
        values: 0x60
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db2"}
        values: 1x3 0x30 1x20
      - series: pg_replication_is_replica{job="primacy",instance="w1",cluster="orders",server="db3"}
        values: 1x60
    alert_rule_test:
      - eval_time: 5m45s
        alertname: TwoOrMorePrimaries
        exp_alerts: []
      - eval_time: 6m
        alertname: TwoOrMorePrimaries
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders }
            exp_annotations:
              summary: orders has had 2 primaries for five minutes.
              description: >-
                2 servers of orders report that they are not in recovery. If MultiplePrimaries is not firing as well,
                one of them belongs to another database system.
              runbook_url: http://primacy:9432/docs/paged#multiple-primaries
      - eval_time: 9m
        alertname: TwoOrMorePrimaries
        exp_alerts: []

  - name: All other alerts about a cluster
    interval: 15s
    input_series:
      - series: primacy_build_info{job="primacy",instance="w1"}
        values: 1x120
      - series: primacy_cluster_members_unseen{job="primacy",instance="w1",cluster="orders"}
        values: 2x120
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="isolated-primary-suspected"}
        values: 0x3 1x20 0x90
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="foreign-primary"}
        values: 0x3 1x20 0x90
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="unexpected-primary"}
        values: 0x3 1x20 0x90
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="no-primary"}
        values: 0x3 1x20 0x90
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="standby-on-losing-branch"}
        values: 0x3 1x20 0x90
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="primary-unreachable"}
        values: 0x3 1x20 0x90
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="blind"}
        values: 0x3 1x20 0x90
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="manager-disagrees"}
        values: 0x3 1x20 0x90
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="replication-broken"}
        values: 0x3 1x20 0x90
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="writes-blocked"}
        values: 0x3 1x20 0x90
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="configuration-fault"}
        values: 0x3 1x20 0x90
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="healthy"}
        values: 1x3 0x90
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 45s
        exp_samples: []
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="ForeignPrimary", cluster="orders"}', value: 1 }
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 1m15s
        exp_samples:
          - { labels: '{alertname="ForeignPrimary", cluster="orders"}', value: 1 }
          - { labels: '{alertname="IsolatedPrimarySuspected", cluster="orders"}', value: 1 }
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 1m30s
        exp_samples:
          - { labels: '{alertname="ForeignPrimary", cluster="orders"}', value: 1 }
          - { labels: '{alertname="IsolatedPrimarySuspected", cluster="orders"}', value: 1 }
          - { labels: '{alertname="NoPrimary", cluster="orders"}', value: 1 }
          - { labels: '{alertname="StandbyOnLosingBranch", cluster="orders"}', value: 1 }
          - { labels: '{alertname="WritesBlocked", cluster="orders"}', value: 1 }
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="ForeignPrimary", cluster="orders"}', value: 1 }
          - { labels: '{alertname="IsolatedPrimarySuspected", cluster="orders"}', value: 1 }
          - { labels: '{alertname="NoPrimary", cluster="orders"}', value: 1 }
          - { labels: '{alertname="StandbyOnLosingBranch", cluster="orders"}', value: 1 }
          - { labels: '{alertname="WritesBlocked", cluster="orders"}', value: 1 }
          - { labels: '{alertname="UnexpectedPrimary", cluster="orders"}', value: 1 }
          - { labels: '{alertname="PrimaryUnreachable", cluster="orders"}', value: 1 }
          - { labels: '{alertname="Blind", cluster="orders"}', value: 1 }
          - { labels: '{alertname="ManagerDisagrees", cluster="orders"}', value: 1 }
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 15m45s
        exp_samples: []
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="NotProvenHealthy", cluster="orders"}', value: 1 }
    alert_rule_test:
      - eval_time: 3m
        alertname: IsolatedPrimarySuspected
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: isolated-primary-suspected }
            exp_annotations:
              summary: An old primary of orders is unreachable and may still accept writes.
              description: >-
                orders has a new primary, but there is no evidence that the old one has stopped. It may still accept
                writes in its part of the network, or as soon as it resumes.
              runbook_url: http://primacy:9432/docs/paged#isolated-primary-suspected
      - eval_time: 3m
        alertname: ForeignPrimary
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: foreign-primary }
            exp_annotations:
              summary: A primary of another database system responds for orders.
              description: >-
                The address of a member of orders belongs to a primary with a different system identifier. Clients that
                connect to it write to the wrong database.
              runbook_url: http://primacy:9432/docs/paged#foreign-primary
      - eval_time: 3m
        alertname: UnexpectedPrimary
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: unexpected-primary }
            exp_annotations:
              summary: orders and its other site may both accept writes.
              description: >-
                orders has a primary although it is a standby cluster, or although its other site has one. If both run,
                the data of the two sites diverges.
              runbook_url: http://primacy:9432/docs/paged#unexpected-primary
      - eval_time: 3m
        alertname: NoPrimary
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: no-primary }
            exp_annotations:
              summary: orders has no primary.
              description: No member of orders accepts writes, so its clients fail.
              runbook_url: http://primacy:9432/docs/paged#no-primary
      - eval_time: 3m
        alertname: WritesBlocked
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: writes-blocked }
            exp_annotations:
              summary: Writes or new sessions fail at the primary of orders.
              description: >-
                The primary of orders is running, but its commits wait for a standby that is gone, it accepts no
                connections, or clients go to a fenced server. Primacy shows the reason and what to do.
              runbook_url: http://primacy:9432/docs/paged#writes-blocked
      - eval_time: 5m45s
        alertname: ConfigurationFault
        exp_alerts: []
      - eval_time: 6m
        alertname: ConfigurationFault
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders, verdict: configuration-fault }
            exp_annotations:
              summary: The configured members of orders are not its servers.
              description: >-
                A server of orders is not configured, or is configured twice. A split-brain could go undetected. Primacy
                shows the line to write.
              runbook_url: http://primacy:9432/docs/paged#configuration-fault
      - eval_time: 3m
        alertname: StandbyOnLosingBranch
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: standby-on-losing-branch }
            exp_annotations:
              summary: A standby of orders contains rows that its primary does not have.
              description: >-
                A standby of orders follows the primary that should be stopped, or was attached from another branch
                without being rewound. Its lag may be 0. Do not promote it.
              runbook_url: http://primacy:9432/docs/paged#standby-on-losing-branch
      - eval_time: 3m
        alertname: PrimaryUnreachable
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders, verdict: primary-unreachable }
            exp_annotations:
              summary: Primacy cannot reach the primary of orders, which is still running.
              description: >-
                Standbys of orders are still connected to the primary. Until Primacy can reach it, a split-brain would go
                undetected.
              runbook_url: http://primacy:9432/docs/paged#primary-unreachable
      - eval_time: 3m
        alertname: Blind
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders, verdict: blind }
            exp_annotations:
              summary: Too few members of orders are reachable to assess its state.
              description: >-
                2 members of orders are unreachable. The cluster may not be healthy. Check the network and the
                permissions of Primacy first.
              runbook_url: http://primacy:9432/docs/paged#blind
      - eval_time: 3m
        alertname: ManagerDisagrees
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders, verdict: manager-disagrees }
            exp_annotations:
              summary: The HA manager of orders considers another server the primary than PostgreSQL does.
              description: >-
                PostgreSQL is authoritative. But if clients of orders are routed by the HA manager, they may connect to
                the wrong server, so check where they connect.
              runbook_url: http://primacy:9432/docs/paged#manager-disagrees
      - eval_time: 2m45s
        alertname: ReplicationBroken
        exp_alerts: []
      - eval_time: 3m
        alertname: ReplicationBroken
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders, verdict: replication-broken }
            exp_annotations:
              summary: A member of orders does not follow the primary.
              description: >-
                The next failure of the primary of orders may lose commits, and after a split-brain it may be impossible
                to decide which primary to keep.
              runbook_url: http://primacy:9432/docs/paged#replication-broken
      - eval_time: 16m
        alertname: NotProvenHealthy
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders, verdict: healthy }
            exp_annotations:
              summary: orders has not been confirmed healthy for 15 minutes.
              description: Part of what is declared for orders has been missing for all this time.
              runbook_url: http://primacy:9432/docs/paged#notprovenhealthy

  - name: A pgpool accepts no clients for two minutes
    interval: 15s
    input_series:
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="router-unavailable"}
        values: 0x3 1x7 0x28
    alert_rule_test:
      - { eval_time: 1m45s, alertname: RouterUnavailable, exp_alerts: [] }
      - eval_time: 2m
        alertname: RouterUnavailable
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders, verdict: router-unavailable }
            exp_annotations:
              summary: A pgpool of orders accepts no clients.
              description: The cluster has a primary, but new sessions through this pgpool fail. Read its log.
              runbook_url: http://primacy:9432/docs/paged#router-unavailable
      - { eval_time: 9m, alertname: RouterUnavailable, exp_alerts: [] }
