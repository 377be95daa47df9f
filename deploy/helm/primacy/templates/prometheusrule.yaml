{{- if .Values.prometheusRule.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "primacy.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "primacy.labels" . | nindent 4 }}
    {{- with .Values.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $rules := .Files.Get "files/primacy.rules.yaml" }}
  {{- if .Values.prometheusRule.readiness }}
  {{- $rules = print $rules (.Files.Get "files/readiness.rules.yaml" | splitList "\ngroups:" | last) }}
  {{- end }}
  {{- /* The Prometheus Operator lets the routes of an AlertmanagerConfig match only alerts with its namespace. */}}
  {{- $label := printf "\n        labels:\n          namespace: %q\n" .Release.Namespace }}
  {{- $rules = replace "\n        labels:\n" $label $rules }}
  {{- $service := printf "http://%s.%s.svc:%v" (include "primacy.fullname" .) .Release.Namespace .Values.service.port }}
  {{- $base := .Values.prometheusRule.runbookBase | default .Values.config.externalUrl | default $service }}
  {{- /* The base may be the service or a copy of the repository. Only names of files exist in both. */}}
  {{- if .Values.prometheusRule.runbookBase }}
  {{- $rules = regexReplaceAll "(runbook_url: [^#\\s]+)#" $rules "${1}.md#" }}
  {{- end }}
  {{- $rules | replace "http://primacy:9432/" (printf "%s/" (trimSuffix "/" $base)) | nindent 2 }}
{{- end }}
