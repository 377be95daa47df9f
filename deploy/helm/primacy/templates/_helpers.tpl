{{- define "primacy.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- /* At most 52 characters, because a label of StatefulSet pods appends 11 more. */ -}}
{{- define "primacy.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 52 | trimSuffix "-" -}}
{{- else if contains (include "primacy.name" .) .Release.Name -}}
{{- .Release.Name | trunc 52 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name (include "primacy.name" .) | trunc 52 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{- define "primacy.selectorLabels" -}}
app.kubernetes.io/name: {{ include "primacy.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "primacy.labels" -}}
{{ include "primacy.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end -}}

{{- define "primacy.serviceAccountName" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "primacy.fullname" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- default "default" .Values.serviceAccount.name -}}
{{- end -}}
{{- end -}}

{{- define "primacy.image" -}}
{{- if .Values.image.digest -}}
{{- printf "%s@%s" .Values.image.repository .Values.image.digest -}}
{{- else -}}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) -}}
{{- end -}}
{{- end -}}

{{- /* The namespace is required by role bindings in other namespaces. */ -}}
{{- define "primacy.subject" -}}
subjects:
  - kind: ServiceAccount
    name: {{ include "primacy.serviceAccountName" . }}
    namespace: {{ .Release.Namespace }}
{{- end -}}

{{- /* True if Primacy uses the API server; otherwise no token is mounted. */ -}}
{{- define "primacy.needsApi" -}}
{{- if or .Values.discovery.enabled (gt (int .Values.replicas) 1) -}}true{{- end -}}
{{- end -}}

{{- define "primacy.leads" -}}
{{- if gt (int .Values.replicas) 1 -}}true{{- end -}}
{{- end -}}

{{- /* The value that allows repairs; empty if none does. */ -}}
{{- define "primacy.repairs" -}}
{{- if .Values.repair.mode -}}repair.mode{{- else if .Values.repair.enabled -}}repair.enabled{{- end -}}
{{- end -}}

{{- define "primacy.notifies" -}}
{{- if or .Values.config.notify .Values.config.receivers .Values.existingConfigMap -}}true{{- end -}}
{{- end -}}

{{- /* The Secret with the token that the chart generates, if repairs are allowed and no user could approve them. */ -}}
{{- define "primacy.tokenSecret" -}}
{{- $web := .Values.config.web | default dict -}}
{{- if and (include "primacy.repairs" .) (not (or $web.tokens $web.proxy .Values.webConfig.secret .Values.existingConfigMap)) -}}
{{- include "primacy.fullname" . }}-approver
{{- end -}}
{{- end -}}

{{- /* Settings of the chart, overridden by those of the user. */ -}}
{{- define "primacy.config" -}}
{{- $kubernetes := dict -}}
{{- if .Values.discovery.enabled -}}
{{- if .Values.discovery.namespaces -}}
{{- $_ := set $kubernetes "namespaces" .Values.discovery.namespaces -}}
{{- end -}}
{{- if .Values.discovery.readSecrets -}}
{{- $_ := set $kubernetes "secret" "preset" -}}
{{- end -}}
{{- with .Values.repair.mode -}}
{{- $limit := $.Values.repair.maxLostTransactions -}}
{{- $repair := dict "mode" . "maxLostTransactions" (ternary $limit (int64 $limit) (kindIs "string" $limit)) -}}
{{- with $.Values.repair.sequenceGap -}}
{{- $_ := set $repair "sequenceGap" (ternary . (int64 .) (kindIs "string" .)) -}}
{{- end -}}
{{- /* The time for a veto starts when a receiver has the announcement, so it would never end. */ -}}
{{- if not (include "primacy.notifies" $) -}}
{{- $_ := set $repair "vetoTime" "0s" -}}
{{- end -}}
{{- $_ := set $kubernetes "repair" $repair -}}
{{- end -}}
{{- if not .Values.events.enabled -}}
{{- $_ := set $kubernetes "events" false -}}
{{- end -}}
{{- end -}}
{{- $ours := dict "listen" ":9432" "state" "/var/lib/primacy" -}}
{{- /* A quarter of the default volume: a pod that outgrows its emptyDir is evicted. */ -}}
{{- $_ := set $ours "splits" (dict "maxMiB" 256) -}}
{{- if .Values.discovery.enabled -}}
{{- $_ := set $ours "kubernetes" (ternary $kubernetes true (gt (len $kubernetes) 0)) -}}
{{- end -}}
{{- if include "primacy.tokenSecret" . -}}
{{- $_ := set $ours "web" (dict "tokens" (list (dict "name" "admin" "file" "approver/token"))) -}}
{{- end -}}
{{- if include "primacy.leads" . -}}
{{- $lease := dict "lease" (include "primacy.fullname" .) "namespace" .Release.Namespace -}}
{{- if ne (toString (default "all" .Values.leadership.replicasPerCluster)) "all" -}}
{{- $_ := set $lease "replicasPerCluster" .Values.leadership.replicasPerCluster -}}
{{- end -}}
{{- $_ := set $ours "leadership" (set $lease "duration" .Values.leadership.leaseDuration) -}}
{{- end -}}
{{- toYaml (mergeOverwrite $ours (deepCopy .Values.config)) -}}
{{- end -}}

{{- /* The database pods of Bitnami's charts, CloudNativePG, EDB, Zalando, Crunchy, StackGres and plain Patroni. */ -}}
{{- define "primacy.databaseSelectors" -}}
- matchLabels: { app.kubernetes.io/component: postgresql }
- matchLabels: { cnpg.io/podRole: instance }
- matchLabels: { k8s.enterprisedb.io/podRole: instance }
- matchLabels: { application: spilo }
- matchLabels: { postgres-operator.crunchydata.com/data: postgres }
- matchLabels: { stackgres.io/cluster: "true" }
- matchLabels: { application: patroni }
{{- end -}}
