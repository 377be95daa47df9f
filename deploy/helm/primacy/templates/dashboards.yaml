{{- if .Values.grafanaDashboards.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "primacy.fullname" . }}-dashboards
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "primacy.labels" . | nindent 4 }}
    {{- with .Values.grafanaDashboards.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.grafanaDashboards.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  {{- $base := .Values.config.externalUrl | default "http://primacy:9432" | trimSuffix "/" }}
  {{- range $path, $file := .Files.Glob "files/dashboards/*.json" }}
  {{ base $path }}: |-
    {{- $file | toString | replace "http://primacy:9432/" (printf "%s/" $base) | nindent 4 }}
  {{- end }}
{{- end }}
