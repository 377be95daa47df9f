{{- /* Contains only the permissions of enabled features. */ -}}
{{- if and (include "primacy.repairs" .) .Values.discovery.enabled (not .Values.discovery.namespaces) }}
{{- fail (printf "%s needs discovery.namespaces: otherwise Primacy could delete every pod of the Kubernetes cluster. Add --set 'discovery.namespaces={NAME,NAME}'" (include "primacy.repairs" .)) }}
{{- end }}
{{- if .Values.rbac.create }}
{{- $root := . }}
{{- $name := include "primacy.fullname" . }}
{{- if .Values.discovery.enabled }}
{{- $namespaces := .Values.discovery.namespaces }}
{{- range $namespace := $namespaces | default (list "") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if $namespace }}Role{{ else }}ClusterRole{{ end }}
metadata:
  name: {{ if $namespace }}{{ $name }}{{ else }}{{ $root.Release.Namespace }}-{{ $name }}{{ end }}
  {{- with $namespace }}
  namespace: {{ . }}
  {{- end }}
  labels: {{- include "primacy.labels" $root | nindent 4 }}
rules:
  {{- include "primacy.discoveryRules" $root | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if $namespace }}RoleBinding{{ else }}ClusterRoleBinding{{ end }}
metadata:
  name: {{ if $namespace }}{{ $name }}{{ else }}{{ $root.Release.Namespace }}-{{ $name }}{{ end }}
  {{- with $namespace }}
  namespace: {{ . }}
  {{- end }}
  labels: {{- include "primacy.labels" $root | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ if $namespace }}Role{{ else }}ClusterRole{{ end }}
  name: {{ if $namespace }}{{ $name }}{{ else }}{{ $root.Release.Namespace }}-{{ $name }}{{ end }}
{{ include "primacy.subject" $root }}
{{- end }}
{{- end }}
{{- if include "primacy.leads" . }}
---
# For the leader election among replicas. RBAC cannot limit the creation of objects by name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-leadership
  namespace: {{ .Release.Namespace }}
  labels: {{- include "primacy.labels" . | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ $name }}]
    verbs: [get, update]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-leadership
  namespace: {{ .Release.Namespace }}
  labels: {{- include "primacy.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-leadership
{{ include "primacy.subject" . }}
{{- end }}
{{- end }}
