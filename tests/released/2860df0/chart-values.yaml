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
replicas: 3
leadership:
  replicasPerCluster: 1     # 2 keeps the full rate while a replica is down or cut off
