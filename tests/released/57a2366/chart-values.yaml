# docs/kubernetes.md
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
# docs/kubernetes.md
discovery:
  readSecrets: true
config:
  kubernetes:
    secret: { name: "{cluster}-primacy", userKey: username, passwordKey: password }
---
# docs/kubernetes.md
replicas: 3
leadership:
  replicasPerCluster: 1     # 2 keeps the full rate while a replica is down or cut off
---
# docs/repair.md
discovery:
  namespaces: [shop]
  readSecrets: true      # log in with the Secrets of the operator or chart
repair:
  mode: protect
config:
  notify:
    - webhook: https://alerts.example/hook
