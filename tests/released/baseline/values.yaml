# See README.md for a description of all values.
nameOverride: ''
fullnameOverride: ''

image:
  repository: primacy
  tag: ''
  digest: ''
  pullPolicy: IfNotPresent
  pullSecrets: []

replicas: 1

config: {}
existingConfigMap: ''
secrets: []
env: []
envFrom: []

discovery:
  enabled: true
  namespaces: []
  readSecrets: false
  secretNames: []

leadership:
  leaseDuration: 15s
  replicasPerCluster: all

events:
  enabled: true

repair:
  mode: ''
  maxLostTransactions: 100
  sequenceGap: 0
  enabled: false
  cloudNativePg: false

serviceAccount:
  create: true
  name: ''
  annotations: {}

rbac:
  create: true

persistence:
  enabled: true
  size: 1Gi
  storageClass: ''
  accessModes: [ReadWriteOnce]

service:
  type: ClusterIP
  port: 9432
  sessionAffinity: ClientIP
  annotations: {}

webConfig:
  secret: ''
  key: web.yaml
  scheme: https

resources:
  requests:
    cpu: 50m
    memory: 128Mi
  limits:
    memory: 512Mi

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1654
  runAsGroup: 1654
  fsGroup: 1654
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ''
terminationGracePeriodSeconds: 30
extraVolumes: []
extraVolumeMounts: []

podDisruptionBudget:
  enabled: true

networkPolicy:
  enabled: false
  ingressFrom: []
  egress: []

serviceMonitor:
  enabled: false
  interval: 5s
  scrapeTimeout: ''
  labels: {}

podMonitor:
  enabled: false
  interval: 5s
  scrapeTimeout: ''
  labels: {}

prometheusRule:
  enabled: false
  labels: {}
  runbookBase: ''
  # Adds the alerts about the readiness for a failover and about archiving.
  readiness: false

grafanaDashboards:
  enabled: false
  labels:
    grafana_dashboard: '1'
  annotations: {}
