# As in Bitnami's chart, these values are templates, and initdbScriptsCM replaces initdbScripts.
clusterDomain: cluster.local
postgresql:
  replicaCount: 3
  sidecars: []
  command: [/database, start]
  args: []
  initdbScripts: {}
  initdbScriptsCM: ""
  headlessWithNotReadyAddresses: false
  livenessProbe: { enabled: true, initialDelaySeconds: 30, timeoutSeconds: 5, failureThreshold: 6 }
  readinessProbe: { enabled: true, initialDelaySeconds: 5, timeoutSeconds: 5, failureThreshold: 6 }
  customLivenessProbe: ""
  customReadinessProbe: ""
