# Values for Bitnami's chart postgresql-ha, from version 16.3.0 on. About a minute into a split, its own probes restart
# the primary that has the clients, which may then erase its data. These probes only check that the server answers, and
# leave a split to Primacy. See docs/design/fences.md.
# 'primacy hooks install CLUSTER' prints these probes with the timing of your release.
#
#   helm upgrade RELEASE CHART --version VERSION --reuse-values --values postgresql-ha.probes.yaml
postgresql:
  customLivenessProbe:
    exec: &answers
      command: [bash, -c, 'exec pg_isready -U postgres -h 127.0.0.1 -p "$POSTGRESQL_PORT_NUMBER"']
    initialDelaySeconds: 30
    timeoutSeconds: 5
    failureThreshold: 6
  customReadinessProbe:
    exec: *answers
    initialDelaySeconds: 5
    timeoutSeconds: 5
    failureThreshold: 6
