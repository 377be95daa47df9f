{{- with include "primacy.tokenSecret" . }}
{{- /* An upgrade keeps the token. */}}
{{- $existing := (lookup "v1" "Secret" $.Release.Namespace .).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ . }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "primacy.labels" $ | nindent 4 }}
data:
  token: {{ $existing.token | default (randAlphaNum 40 | b64enc) | quote }}
{{- end }}
