# docs/kubernetes-install.md
image:
  repository: registry.example/dba/primacy
secrets: [primacy-login]          # mounted as secrets/primacy-login/
discovery:
  namespaces: [shop, stock]       # only servers in these get the password
config:                           # any setting of the reference, except listen and state
  externalUrl: https://primacy.example/
  kubernetes:
    user: primacy
    passwordFile: secrets/primacy-login/password
  notify:
    - webhook: https://alerts.example/hook
---
# docs/kubernetes-install.md
secrets: [primacy-login, pagerduty]
config:
  receivers:
    - { name: night, pagerDuty: { routingKeyFile: secrets/pagerduty/key } }
---
# docs/kubernetes.md
replicas: 3
leadership:
  replicasPerCluster: 1     # 2 keeps the full rate while a replica is down or cut off
---
# docs/kubernetes.md
discovery:
  readSecrets: true
config:
  kubernetes:
    secret: { name: "{cluster}-primacy", userKey: username, passwordKey: password }
---
# every feature
replicas: 3
discovery: { namespaces: [shop, stock], readSecrets: true }
repair: { enabled: true }
webConfig: { secret: web }
secrets: [pagerduty]
serviceMonitor: { enabled: true }
podMonitor: { enabled: true }
prometheusRule: { enabled: true, runbookBase: 'https://example.org/primacy/' }
grafanaDashboards: { enabled: true }
networkPolicy: { enabled: true, ingressFrom: [{ namespaceSelector: {} }], egress: [{}] }
config: { receivers: [{ name: night, pagerDuty: { routingKeyFile: secrets/pagerduty/key } }] }
