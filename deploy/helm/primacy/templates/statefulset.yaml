{{- if and .Values.repair.mode (or .Values.existingConfigMap (not .Values.discovery.enabled)) }}
{{- fail "repair.mode applies to discovered clusters, and not with existingConfigMap: set 'repair' in the configuration instead" }}
{{- end }}
{{- if and (include "primacy.repairs" .) (not .Values.persistence.enabled) }}
{{- fail (printf "%s needs persistence.enabled: the volume contains the recorded writes of stopped primaries, which would otherwise be lost with the pod" (include "primacy.repairs" .)) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "primacy.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "primacy.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "primacy.fullname" . }}-replicas
  # Replicas are independent of each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "primacy.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "primacy.selectorLabels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        {{- if not .Values.existingConfigMap }}
        checksum/config: {{ include "primacy.config" . | sha256sum }}
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "primacy.serviceAccountName" . }}
      automountServiceAccountToken: {{ if include "primacy.needsApi" . }}true{{ else }}false{{ end }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.affinity }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- if include "primacy.leads" . }}
            # Spread replicas over nodes, to survive a node failure and to observe the network from several places.
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "primacy.selectorLabels" . | nindent 20 }}
            {{- end }}
            # Avoid the nodes of database pods: a partition would leave Primacy on the side of that member.
            {{- range include "primacy.databaseSelectors" . | fromYamlArray }}
            - weight: 50
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {{- toYaml . | nindent 18 }}
                {{- if $.Values.discovery.namespaces }}
                namespaces: {{ toJson $.Values.discovery.namespaces }}
                {{- else if semverCompare ">=1.22.0-0" $.Capabilities.KubeVersion.Version }}
                namespaceSelector: {}
                {{- end }}
            {{- end }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: primacy
          image: {{ include "primacy.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - watch
            - --config
            - /etc/primacy/primacy.yaml
            {{- if .Values.webConfig.secret }}
            - --web-config-file
            - /etc/primacy/web/{{ .Values.webConfig.key }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # For the guard's sidecar in the values that 'hooks install' prints.
            - name: PRIMACY_IMAGE
              value: {{ include "primacy.image" . | quote }}
            # The diagnostics socket of the .NET runtime requires a writable directory.
            - name: DOTNET_EnableDiagnostics
              value: '0'
            {{- if include "primacy.tokenSecret" . }}
            # For commands that run in the pod.
            - name: PRIMACY_TOKEN_FILE
              value: /etc/primacy/approver/token
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: http
              containerPort: 9432
              protocol: TCP
          {{- if .Values.webConfig.secret }}
          # The kubelet cannot authenticate, so only the port is checked.
          livenessProbe:
            tcpSocket: { port: http }
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            tcpSocket: { port: http }
            periodSeconds: 5
          {{- else }}
          # /healthz has its own tolerance for delayed probe cycles, so a low threshold is sufficient.
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            initialDelaySeconds: 5
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 3
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - name: config
              mountPath: /etc/primacy/primacy.yaml
              subPath: primacy.yaml
              readOnly: true
            - name: state
              mountPath: /var/lib/primacy
            - name: tmp
              mountPath: /tmp
            {{- if .Values.webConfig.secret }}
            - name: web
              mountPath: /etc/primacy/web
              readOnly: true
            {{- end }}
            {{- if include "primacy.tokenSecret" . }}
            - name: approver
              mountPath: /etc/primacy/approver
              readOnly: true
            {{- end }}
            {{- range .Values.secrets }}
            - name: secret-{{ . }}
              mountPath: /etc/primacy/secrets/{{ . }}
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ default (include "primacy.fullname" .) .Values.existingConfigMap }}
        - name: tmp
          emptyDir: { sizeLimit: 64Mi }
        {{- if not .Values.persistence.enabled }}
        - name: state
          emptyDir: { sizeLimit: {{ .Values.persistence.size }} }
        {{- end }}
        {{- if .Values.webConfig.secret }}
        - name: web
          secret: { secretName: {{ .Values.webConfig.secret }}, defaultMode: 0440 }
        {{- end }}
        {{- with include "primacy.tokenSecret" . }}
        - name: approver
          secret: { secretName: {{ . }}, defaultMode: 0440 }
        {{- end }}
        {{- range .Values.secrets }}
        - name: secret-{{ . }}
          secret: { secretName: {{ . }}, defaultMode: 0440 }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata:
        name: state
        labels: {{- include "primacy.selectorLabels" . | nindent 10 }}
      spec:
        accessModes: {{- toYaml .Values.persistence.accessModes | nindent 10 }}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  {{- end }}
