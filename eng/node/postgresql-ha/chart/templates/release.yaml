# Three replicas with repmgr behind pgpool, with the names, labels and probe timing of Bitnami's chart postgresql-ha, and
# an application. Install it as the release orders in the namespace shop.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Secret
    metadata: { name: orders-postgresql-ha-postgresql }
    stringData:
      postgresql-password: of-the-application
      repmgr-password: of-repmgr
      postgresql-postgres-password: never-set
  - apiVersion: v1
    kind: Secret
    metadata: { name: orders-postgresql-ha-pgpool }
    stringData: { admin-password: of-pcp }
  - apiVersion: v1
    kind: Service
    metadata:
      name: orders-postgresql-ha-postgresql-headless
      labels: &database
        app.kubernetes.io/name: postgresql-ha
        app.kubernetes.io/instance: orders
        app.kubernetes.io/component: postgresql
    spec:
      clusterIP: None
      publishNotReadyAddresses: {{ .Values.postgresql.headlessWithNotReadyAddresses }}
      selector: *database
      ports: [{ name: postgresql, port: 5432 }]
  - apiVersion: v1
    kind: Service
    metadata:
      name: orders-postgresql-ha-pgpool
      labels: &pgpool
        app.kubernetes.io/name: postgresql-ha
        app.kubernetes.io/instance: orders
        app.kubernetes.io/component: pgpool
    spec: { selector: *pgpool, ports: [{ name: postgresql, port: 5432 }] }
  - apiVersion: v1
    kind: ConfigMap
    metadata: { name: orders-postgresql-ha-postgresql-initdb-scripts }
    data: {{- tpl (toYaml .Values.postgresql.initdbScripts) . | nindent 6 }}
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: { name: orders-postgresql-ha-postgresql, labels: *database }
    spec:
      replicas: 3
      podManagementPolicy: Parallel
      serviceName: orders-postgresql-ha-postgresql-headless
      selector: { matchLabels: *database }
      template:
        metadata: { labels: *database }
        spec:
          securityContext:
            fsGroup: 1001
            # A lasting partition recognizes connections between members by these ports, also those of new pods.
            sysctls: [{ name: net.ipv4.ip_local_port_range, value: 20000 29999 }]
          containers:
            - name: postgresql
              image: localhost/postgresql-ha:local
              command: {{- tpl (toYaml .Values.postgresql.command) . | nindent 16 }}
              args: {{- tpl (toYaml .Values.postgresql.args) . | nindent 16 }}
              lifecycle: { preStop: { exec: { command: [/database, stop] } } }
              env:
                - &user { name: POSTGRES_USER, value: test }
                - &password
                  name: POSTGRES_PASSWORD
                  valueFrom: { secretKeyRef: { name: orders-postgresql-ha-postgresql, key: postgresql-password } }
                - { name: REPMGR_USERNAME, value: repmgr }
                - &repmgr
                  name: REPMGR_PASSWORD
                  valueFrom: { secretKeyRef: { name: orders-postgresql-ha-postgresql, key: repmgr-password } }
                - { name: PGDATA, value: /volume/data }
                - { name: REPMGR_NODE_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
                {{- $domain := "orders-postgresql-ha-postgresql-headless.shop.svc.cluster.local" }}
                - { name: REPMGR_NODE_NETWORK_NAME, value: "$(REPMGR_NODE_NAME).{{ $domain }}" }
                - name: REPMGR_PARTNER_NODES
                  value: {{ range until 3 }}orders-postgresql-ha-postgresql-{{ . }}.{{ $domain }},{{ end }}
                - { name: REPMGR_RECONNECT_ATTEMPTS, value: "2" }
                - { name: REPMGR_RECONNECT_INTERVAL, value: "3" }
              ports: [{ name: postgresql, containerPort: 5432 }]
              {{- range $kind := list "liveness" "readiness" }}
              {{ $kind }}Probe:
                {{- with get $.Values.postgresql (printf "custom%sProbe" (title $kind)) }}
                {{- tpl . $ | nindent 16 }}
                {{- else }}
                {{- omit (get $.Values.postgresql (printf "%sProbe" $kind)) "enabled" | toYaml | nindent 16 }}
                exec: { command: [/{{ $kind }}-probe.sh] }
                {{- end }}
              {{- end }}
              volumeMounts:
                - { name: data, mountPath: /volume }
                - { name: tmp, mountPath: /tmp }
                - { name: custom-init-scripts, mountPath: /docker-entrypoint-initdb.d/ }
            {{- with .Values.postgresql.sidecars }}
            {{- tpl . $ | nindent 12 }}
            {{- end }}
          volumes:
            - { name: tmp, emptyDir: {} }
            - name: custom-init-scripts
              configMap:
                name: {{ .Values.postgresql.initdbScriptsCM | default "orders-postgresql-ha-postgresql-initdb-scripts" }}
      volumeClaimTemplates:
        - metadata: { name: data }
          spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 8Gi } } }
  - apiVersion: apps/v1
    kind: Deployment
    metadata: { name: orders-postgresql-ha-pgpool, labels: *pgpool }
    spec:
      selector: { matchLabels: *pgpool }
      template:
        metadata: { labels: *pgpool }
        spec:
          containers:
            - name: pgpool
              image: localhost/postgresql-ha:local
              command: [/pgpool, configure]
              # These arguments and the liveness probe are as in the values that Primacy prints.
              args:
                - sh
                - -c
                - printf "\npcp_listen_addresses = '*'\n" >>"$PGPOOL_CONF_FILE"; exec "$@"
                - open-pcp
                - /pgpool
                - run
              env:
                - *user
                - *password
                - *repmgr
                - { name: PGPOOL_ADMIN_USERNAME, value: admin }
                - name: PGPOOL_ADMIN_PASSWORD
                  valueFrom: { secretKeyRef: { name: orders-postgresql-ha-pgpool, key: admin-password } }
                - { name: PGPOOL_POSTGRES_USERNAME, value: test }
                - { name: PGPOOL_POSTGRES_PASSWORD, value: $(POSTGRES_PASSWORD) }
                - name: PGPOOL_BACKEND_NODES
                  value: {{ range until 3 }}{{ . }}:orders-postgresql-ha-postgresql-{{ . }}.{{ $domain }}:5432,{{ end }}
                - { name: PGPOOL_TMP_DIR, value: /tmp }
              ports: [{ name: postgresql, containerPort: 5432 }]
              livenessProbe: { exec: { command: [/check-pgpool] }, initialDelaySeconds: 30, timeoutSeconds: 5, failureThreshold: 3 }
              readinessProbe:
                exec: { command: [sh, -c, 'PGPASSWORD=$POSTGRES_PASSWORD psql -h 127.0.0.1 -U test postgres -c "SELECT 1"'] }
                initialDelaySeconds: 5
                periodSeconds: 5
                timeoutSeconds: 5
                failureThreshold: 5
  - apiVersion: v1
    kind: Pod
    metadata: { name: application }
    spec:
      terminationGracePeriodSeconds: 0
      # The node has its own /var/log.
      volumes: [{ name: log, hostPath: { path: /var/log/application, type: DirectoryOrCreate } }]
      containers:
        - name: application
          image: localhost/postgresql-ha:local
          command: [/application, /log]
          env: [*user, *password]
          securityContext: { runAsUser: 0 }
          volumeMounts: [{ name: log, mountPath: /log }]
