# docs/access.md
web:
  read: open                      # or login: whoever reads says who he is, too
  tokens:
    - { name: anna, file: anna.token }
    - { name: prometheus, variable: PROMETHEUS_TOKEN, may: read }
  proxy:                          # one that asks people who they are, such as oauth2-proxy
    from: [10.0.0.5, 10.1.0.0/16]
    userHeader: X-Forwarded-User
  actors: [anna, bert]            # of those whom the proxy knows; without it all of them
clusters:
  - { name: orders, host: "db1,db2,db3" }
---
# docs/access.md
listen: 127.0.0.1:9432
web:
  read: login
  proxy: { from: [127.0.0.1] }
  actors: [anna@example.com]
clusters:
  - { name: orders, host: "db1,db2,db3" }
---
# docs/configuration.md
listen: 127.0.0.1:9432            # page, API and /metrics
state: /var/lib/primacy           # where incidents and what is remembered are kept
notify:
  - webhook: https://alerts.example/hook
defaults:                         # for every cluster below
  user: primacy
  sslmode: verify-full
  sslrootcert: system
  interval: 500ms
clusters:
  - name: orders
    connection: host=db1,db2,db3
    passwordFile: orders.password # relative to this file
    for: { no-primary: 20s }
  - name: stock
    instances:
      - stock-a
      - stock-b:5433
      - { name: third, host: 10.0.0.3, port: 5434 }
    managers:                     # asked for their opinion, never believed instead of the servers
      patroni: [http://stock-a:8008, http://stock-b:8008, http://10.0.0.3:8008]
web:                              # who may do what over HTTP; without it everybody reads and nobody acts
  tokens:
    - { name: anna, file: anna.token }
maintenance:                      # what planned work shows is not told then
  - { cluster: orders, days: [sunday], at: "02:00", for: 2h, reason: weekly patches }
exporter:                         # in the place of a postgres_exporter beside every server
  customMetrics:
    pg_postmaster:
      query: SELECT pg_postmaster_start_time() AS start_time_seconds
      metrics:
        - start_time_seconds: { usage: GAUGE, description: Time at which postmaster started }
---
# docs/kubernetes.md
kubernetes:
  user: primacy
  passwordFile: /etc/primacy/password
---
# docs/kubernetes.md
kubernetes:
  secret: { name: "{cluster}-primacy", userKey: username, passwordKey: password }
---
# docs/migration.md
listen: :9432
clusters:
  - name: orders
    instances:
      - { name: postgresql-0, host: orders-postgresql-ha-postgresql-0.orders-postgresql-ha-postgresql-headless }
      - { name: postgresql-1, host: orders-postgresql-ha-postgresql-1.orders-postgresql-ha-postgresql-headless }
      - { name: postgresql-2, host: orders-postgresql-ha-postgresql-2.orders-postgresql-ha-postgresql-headless }
    user: primacy
    passwordFile: /etc/primacy/password
    managers:
      repmgr: true
exporter:
  customMetrics:
    pg_replication:
      master: true
      query: |
        SELECT
        CASE WHEN pg_last_wal_receive_lsn() = pg_last_wal_replay_lsn() THEN 0
        ELSE EXTRACT (EPOCH FROM now() - pg_last_xact_replay_timestamp())::INTEGER END AS lag,
        CASE WHEN pg_is_in_recovery() THEN 1 ELSE 0 END as is_replica;
      metrics:
        - lag: { usage: "GAUGE", description: "Replication lag behind master in seconds" }
        - is_replica: { usage: "GAUGE", description: "Indicates if this host is a replica" }
---
# docs/receivers.md
externalUrl: https://primacy.example/    # where those who are told find the page
receivers:
  - name: on-call
    pagerDuty: { routingKeyFile: pagerduty.key }
  - name: dba
    slack: { urlFile: slack.url }
  - name: alertmanagers
    alertmanager: { urls: [http://am1:9093, http://am2:9093] }
  - name: managers-of-the-day
    email: { server: mail.example:587, from: primacy@example.com, to: [duty@example.com], username: primacy, passwordFile: mail.password }
    sendResolved: false
routes:
  - { severity: critical, receivers: [on-call, alertmanagers], repeat: 30m }
  - { clusters: ["orders*", stock], receivers: dba }
  - { labels: { team: payments }, verdicts: [multiple-primaries, no-primary], receivers: managers-of-the-day, repeat: 4h }
clusters:
  - name: orders
    connection: host=db1,db2,db3
    labels: { team: payments, site: north }
---
# docs/receivers.md
receivers:
  - name: hook
    webhook: { url: https://alerts.example/hook, bearerTokenFile: hook.token, timeout: 3s }
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
# docs/receivers.md
receivers:
  - name: alertmanagers
    alertmanager: { urls: [http://am1:9093, https://am2.example/alertmanager], resend: 30s, username: primacy, passwordFile: am.password }
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
# docs/receivers.md
receivers:
  - name: chat
    slack: { urlFile: slack.url }
  - name: office
    teams: { urlFile: teams.url, timeout: 10s }
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
# docs/receivers.md
receivers:
  - name: on-call
    pagerDuty: { routingKeyFile: pagerduty.key }
  - name: europe
    opsgenie: { apiKeyFile: opsgenie.key, url: https://api.eu.opsgenie.com }
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
# docs/receivers.md
receivers:
  - name: duty
    email: { server: "mail.example:465", tls: implicit, from: Primacy <primacy@example.com>, to: duty@example.com, timeout: 20s }
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
# docs/receivers.md
receivers:
  - name: pager
    command: { run: [/usr/local/bin/page, --now, dba], timeout: 10s }
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
# docs/receivers.md
receivers:
  - name: dba
    slack: { urlFile: slack.url }
    group: { by: [rack], wait: 10s }
  - name: duty
    email: { server: mail.example, from: primacy@example.com, to: duty@example.com }
    group: {}
clusters:
  - { name: orders, connection: "host=db1,db2", labels: { rack: r7 } }
  - { name: stock, connection: "host=db3,db4", labels: { rack: r7 } }
---
# docs/receivers.md
receivers:
  - name: dba
    slack: { urlFile: slack.url }
    title: "<!here> {status}: {cluster}, {verdict}"
    text: |
      {summary}
      Keep {keep}: {reason}
      {written}
      Runbook: <https://wiki.example/{verdict}|{verdict}>, page: {link}
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
# warning: add 'namespaces: [NAME, ...]' to 'kubernetes'
defaults: { user: primacy, passwordFile: password }
kubernetes: true
---
# refused: remove it
clusters: [{ name: orders, connection: 'host=db1,db2,' }]
