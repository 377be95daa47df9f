{{- /* Permissions for discovery, Events and repairs, in all namespaces that are searched for clusters. */ -}}
{{- define "primacy.discoveryRules" -}}
- apiGroups: ['']
  resources: [pods, services, endpoints, configmaps]
  verbs: [list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [list, watch]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list, watch]
- apiGroups: [postgresql.cnpg.io, postgresql.k8s.enterprisedb.io]
  resources: [clusters]
  verbs: [list, watch]
{{- /* 'primacy hooks' reads these, so that its patch preserves their lists. */}}
- apiGroups: [acid.zalan.do]
  resources: [postgresqls]
  verbs: [list]
- apiGroups: [postgres-operator.crunchydata.com]
  resources: [postgresclusters]
  verbs: [list]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list]
{{- if .Values.discovery.readSecrets }}
- apiGroups: ['']
  resources: [secrets]
  {{- with .Values.discovery.secretNames }}
  resourceNames: {{- toYaml . | nindent 4 }}
  {{- end }}
  verbs: [list, watch]
{{- end }}
{{- if .Values.events.enabled }}
- apiGroups: ['']
  resources: [events]
  verbs: [create, patch]
{{- end }}
{{- if include "primacy.repairs" . }}
- apiGroups: ['']
  resources: [pods]
  verbs: [delete]
{{- end }}
{{- end -}}
