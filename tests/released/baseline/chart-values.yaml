image: { repository: registry.example/dba/primacy }
discovery:
  namespaces: [shop]
  readSecrets: true        # log in with the password in the Secret of Bitnami's chart
repair:
  mode: protect            # end a split without waiting for you; 'propose' waits
  maxLostTransactions: unlimited   # rejoin a server once all its rows are saved, whatever their number
  sequenceGap: auto        # IDs jump after a failover, so that lost rows keep theirs
config:
  notify: [{ webhook: "https://alerts.example/hook" }]

# For kube-prometheus-stack, here with the release name 'monitoring'. Without it, leave these out.
serviceMonitor: { enabled: true, labels: { release: monitoring } }
prometheusRule: { enabled: true, labels: { release: monitoring } }
grafanaDashboards: { enabled: true }
---
secrets: [primacy-login, pagerduty]   # mounted below secrets/
discovery:
  namespaces: [shop, stock]
config:                               # any setting, except listen and state
  externalUrl: https://primacy.example/
  kubernetes:
    user: primacy
    passwordFile: secrets/primacy-login/password
  receivers:
    - { name: night, pagerDuty: { routingKeyFile: secrets/pagerduty/key } }
---
discovery:
  readSecrets: true
config:
  kubernetes:
    secret: { name: "{cluster}-primacy", userKey: username, passwordKey: password }
---
# refused: cloudNativePg
repair: { cloudNativePg: true }
