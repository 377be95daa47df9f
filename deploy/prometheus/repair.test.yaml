# Tests of the alert about the readiness for repairs.
rule_files: [primacy.rules.yaml]
evaluation_interval: 1m

tests:
  - name: One member is not ready, and the automation of another cluster is disarmed
    interval: 1m
    input_series:
      - series: primacy_repair_ready{job="primacy",cluster="orders",server="db1"}
        values: 1x40
      - series: primacy_repair_ready{job="primacy",cluster="orders",server="db2"}
        values: 0x40
      - series: primacy_repair_disarmed{job="primacy",cluster="stock"}
        values: 1x40
      - series: primacy_repair_ready{job="primacy",cluster="billing",server="db1"}
        values: 1x40
      - series: primacy_repair_disarmed{job="primacy",cluster="billing"}
        values: 0x40
    alert_rule_test:
      - eval_time: 29m
        alertname: PrimacyCannotRepair
        exp_alerts: []
      - eval_time: 31m
        alertname: PrimacyCannotRepair
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders }
            exp_annotations:
              summary: A split of orders could not be repaired as configured.
              description: A member lacks something that a repair needs, or automation is off after a failure.
              runbook_url: http://primacy:9432/docs/paged#primacycannotrepair
          - exp_labels: { severity: warning, job: primacy, cluster: stock }
            exp_annotations:
              summary: A split of stock could not be repaired as configured.
              description: A member lacks something that a repair needs, or automation is off after a failure.
              runbook_url: http://primacy:9432/docs/paged#primacycannotrepair

  - name: A hook of one cluster has stopped working
    interval: 1m
    input_series:
      - series: primacy_cluster_protection_reduced{job="primacy",cluster="orders"}
        values: 1x10
      - series: primacy_cluster_protection_reduced{job="primacy",cluster="stock"}
        values: 0x10
    alert_rule_test:
      - eval_time: 4m
        alertname: ProtectionReduced
        exp_alerts: []
      - eval_time: 6m
        alertname: ProtectionReduced
        exp_alerts:
          - exp_labels: { severity: warning, job: primacy, cluster: orders }
            exp_annotations:
              summary: orders is less protected than before.
              description: A login, a privilege or a hook no longer works. 'primacy status' names the remedy.
              runbook_url: http://primacy:9432/docs/paged#protection-reduced
