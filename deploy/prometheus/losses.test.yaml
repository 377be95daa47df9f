# Tests of the alerts about lost commits.
rule_files: [primacy.rules.yaml]
evaluation_interval: 1m

tests:
  - name: An outdated primary is accepted, and the commits of its successor are merged later
    interval: 1m
    input_series:
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="outdated-primary"}
        values: 0 1 0x9
      - series: primacy_losses{job="primacy",instance="w1",cluster="orders"}
        values: 0 0 1 0x8
    alert_rule_test:
      - eval_time: 1m
        alertname: OutdatedPrimary
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: outdated-primary }
            exp_annotations:
              summary: The primary of orders serves outdated data.
              description: It lacks the commits of a newer primary. Stop it, and do not overwrite that primary.
              runbook_url: http://primacy:9432/docs/paged#outdated-primary
      - eval_time: 2m
        alertname: LostCommits
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders }
            exp_annotations:
              summary: orders has lost commits.
              description: The command 'primacy status' shows how much is missing, the last copy and the next step.
              runbook_url: http://primacy:9432/docs/paged#lost-commits
      - { eval_time: 9m, alertname: OutdatedPrimary, exp_alerts: [] }
      - { eval_time: 9m, alertname: LostCommits, exp_alerts: [] }

  - name: A possible loss is a warning until a commit is found
    interval: 1m
    input_series:
      - series: primacy_losses{job="primacy",instance="w1",cluster="orders"}
        values: 0 1 1
      - series: primacy_possible_losses{job="primacy",instance="w1",cluster="orders"}
        values: 0 1 0
    alert_rule_test:
      - { eval_time: 1m, alertname: LostCommits, exp_alerts: [] }
      - eval_time: 1m
        alertname: PossiblyLostCommits
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders }
            exp_annotations:
              summary: orders may have lost commits.
              description: The command 'primacy status' shows the next step.
              runbook_url: http://primacy:9432/docs/paged#lost-commits
      - { eval_time: 2m, alertname: PossiblyLostCommits, exp_alerts: [] }
      - eval_time: 2m
        alertname: LostCommits
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders }
            exp_annotations:
              summary: orders has lost commits.
              description: The command 'primacy status' shows how much is missing, the last copy and the next step.
              runbook_url: http://primacy:9432/docs/paged#lost-commits

  - name: A primary that may be empty alerts only if that lasts
    interval: 1m
    input_series:
      - series: primacy_cluster_verdict{job="primacy",instance="w1",cluster="orders",verdict="outdated-primary"}
        values: 0 1 1
      - series: primacy_cluster_sub_kind{job="primacy",cluster="orders",verdict="outdated-primary",sub_kind="empty"}
        values: _ 1 1
    alert_rule_test:
      - { eval_time: 1m, alertname: OutdatedPrimary, exp_alerts: [] }
      - eval_time: 2m
        alertname: OutdatedPrimary
        exp_alerts:
          - exp_labels: { severity: critical, job: primacy, cluster: orders, verdict: outdated-primary }
            exp_annotations:
              summary: The primary of orders serves outdated data.
              description: It lacks the commits of a newer primary. Stop it, and do not overwrite that primary.
              runbook_url: http://primacy:9432/docs/paged#outdated-primary
