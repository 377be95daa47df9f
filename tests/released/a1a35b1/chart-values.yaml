# docs/kubernetes-install.md
secrets: [pagerduty]              # mounted at secrets/pagerduty/, seen from the configuration
config:                           # all of docs/configuration.md but listen and state
  receivers:
    - { name: night, pagerDuty: { routingKeyFile: secrets/pagerduty/key } }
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
---
# refused: --set 'discovery.namespaces={NAME,NAME}'
repair: { enabled: true }
