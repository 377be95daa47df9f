web:
  read: open                      # or login, to require a login for reading as well
  tokens:
    - { name: anna, file: anna.token }
    - { name: prometheus, variable: PROMETHEUS_TOKEN, may: read }
  proxy:                          # a proxy that authenticates users
    from: [10.0.0.5, 10.1.0.0/16]
    userHeader: X-Forwarded-Email # oauth2-proxy sends an opaque ID in X-Forwarded-User
  actors: [anna@example.com, bert@example.com]  # may mute notifications
  approvers: [anna@example.com]   # those who may approve repairs
clusters:
  - { name: orders, host: "db1,db2,db3" }
---
listen: 127.0.0.1:9432
web:
  read: login
  proxy: { from: [127.0.0.1] }
  actors: [anna@example.com]
clusters:
  - { name: orders, host: "db1,db2,db3" }
---
receivers:
  - { name: dba, webhook: { url: "https://hooks.example/primacy" } }
routes:
  - { receivers: dba }                        # alerts
  - { verdicts: failover, receivers: dba }
clusters:
  - { name: orders, connection: "host=db1,db2,db3" }
---
externalUrl: https://primacy.example/    # links in notifications start with it
receivers:
  - name: on-call
    pagerDuty: { routingKeyFile: pagerduty.key }
  - name: dba
    slack: { urlFile: slack.url }
routes:
  - { severity: critical, receivers: on-call, repeat: 30m }
  - { clusters: ["orders*", stock], receivers: dba }
  - { labels: { team: payments }, verdicts: [multiple-primaries, no-primary], receivers: dba, repeat: 4h }
clusters:
  - name: orders
    connection: host=db1,db2,db3
    labels: { team: payments, site: north }
---
web: { tokens: [{ name: admin, file: admin.token }] }
notify: [{ webhook: "https://alerts.example/hook" }]
clusters:
  - name: orders
    connection: host=db1,db2,db3 user=primacy
    passwordFile: orders.password
    managers: none
    repair:
      mode: protect
      user: primacy_repair
      passwordFile: orders-repair.password
      rejoinCommand:
        - ssh
        - -oBatchMode=yes
        - -oServerAliveInterval=10
        - "postgres@{host}"
        - "primacy rejoin --no-copy -D /var/lib/postgresql/15/orders --primary 'host={primaryHost} user=postgres'
          --stop-command 'sudo systemctl stop postgresql@15-orders' --start-command 'sudo systemctl start postgresql@15-orders'"
---
web: { tokens: [{ name: admin, file: admin.token }] }
notify: [{ webhook: "https://alerts.example/hook" }]
clusters:
  - name: orders
    connection: host=db1,db2,db3 user=primacy
    passwordFile: orders.password
    managers:
      patroni:
        urls: [http://db1:8008, http://db2:8008, http://db3:8008]
        username: patroni               # restapi.authentication, if it is set
        passwordFile: patroni.password
    repair: { mode: protect, user: primacy_repair, passwordFile: orders-repair.password }
---
web: { tokens: [{ name: admin, file: admin.token }] }
notify: [{ webhook: "https://alerts.example/hook" }]
clusters:
  - name: orders
    connection: host=db1,db2,db3 user=primacy
    passwordFile: orders.password
    managers:
      repmgr: true
      pgpool: [host=pool1, host=pool2]
      pcp: { user: primacy, passwordFile: pcp.password }   # a login in pcp.conf
    repair:
      mode: protect
      user: primacy_repair
      passwordFile: orders-repair.password
      stopCommand: [ssh, -oBatchMode=yes, -oServerAliveInterval=10, "postgres@{host}", "repmgr -f /etc/repmgr.conf node service --action=stop"]
      rejoinCommand:
        - ssh
        - -oBatchMode=yes
        - -oServerAliveInterval=10
        - "postgres@{host}"
        - "repmgr -f /etc/repmgr.conf node rejoin --force-rewind -d postgresql://repmgr@{primaryHost}/repmgr"
---
clusters:
  - { name: east, connection: "host=east1,east2" }
  - { name: west, connection: "host=west1,west2", standbyCluster: true }   # Patroni and CloudNativePG declare this themselves
---
separateSites: [[east, west]]
clusters:
  - { name: east, connection: "host=east1,east2" }
  - { name: west, connection: "host=west1,west2" }
---
heartbeat: { urlFile: heartbeat.url }
clusters: [{ name: orders, host: "db1,db2,db3" }]
---
defaults:
  sslmode: verify-full
  sslrootcert: /etc/primacy/root.crt
clusters:
  - name: orders
    connection: host=db1,db2,db3 user=primacy
    passwordFile: orders.password
---
receivers:
  - name: incident-io
    webhook: { url: https://api.incident.io/v2/alert_events/alertmanager/SOURCE, bearerTokenFile: incident-io.token }
  - name: grafana-irm
    webhook: { url: https://oncall.example/integrations/v1/alertmanager/KEY/ }
  - name: rootly
    webhook: { url: https://webhooks.rootly.com/webhooks/incoming/alertmanager_webhooks, bearerTokenFile: rootly.token }
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
receivers:
  - name: alertmanagers
    alertmanager: { urls: [http://am1:9093, https://am2.example/alertmanager], resend: 30s, username: primacy, passwordFile: am.password }
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
receivers:
  - name: chat
    slack: { urlFile: slack.url }
  - name: team
    mattermost: { urlFile: mattermost.url, channel: dba }
  - name: office
    teams: { urlFile: teams.url, timeout: 10s }
  - name: community
    discord: { urlFile: discord.url }
  - name: phone
    telegram: { tokenFile: telegram.token, chatId: -1001234567890 }
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
receivers:
  - name: on-call
    pagerDuty: { routingKeyFile: pagerduty.key }
  - name: jira
    jiraServiceManagement: { apiKeyFile: jira.key }
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
receivers:
  - name: duty
    email: { server: "mail.example:465", tls: implicit, from: Primacy <primacy@example.com>, to: duty@example.com, timeout: 20s }
  - name: office
    email:
      server: smtp.office365.com
      from: primacy@example.com
      to: duty@example.com
      username: primacy@example.com
      oauth2:
        tokenUrl: https://login.microsoftonline.com/TENANT/oauth2/v2.0/token
        clientId: 11111111-2222-3333-4444-555555555555
        clientSecretFile: entra.secret
        scope: https://outlook.office365.com/.default
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
receivers:
  - name: pager
    command: { run: [/usr/local/bin/page, --now, dba], timeout: 10s }
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
receivers:
  - name: google-chat
    http:
      url: https://chat.googleapis.com/v1/spaces/SPACE/messages?key=KEY&token=TOKEN&messageReplyOption=REPLY_MESSAGE_FALLBACK_TO_NEW_THREAD
      body:
        text: "{title}\n\n{text}"
        thread: { threadKey: "{incident}" }
  - name: splunk-on-call
    http:
      url: https://alert.victorops.com/integrations/generic/20131114/alert/KEY/ROUTING
      body:
        message_type: CRITICAL
        entity_id: "{incident}"
        entity_display_name: "{title}"
        state_message: "{text}"
        monitoring_tool: Primacy
      resolvedBody:
        message_type: RECOVERY
        entity_id: "{incident}"
        state_message: "{text}"
  - name: ntfy
    http:
      url: https://ntfy.sh/
      bearerTokenFile: ntfy.token
      body: { topic: dba-alerts, title: "{title}", message: "{text}", priority: 5, click: "{link}" }
      resolvedBody: { topic: dba-alerts, title: "{title}", message: "{text}", priority: 3, click: "{link}" }
  - name: pushover
    http:
      url: https://api.pushover.net/1/messages.json
      headers: { Content-Type: application/x-www-form-urlencoded }
      secretFile: pushover.token
      # Priority 2 repeats the alarm every minute for an hour, until it is confirmed, even if the incident has ended.
      body: "token={secret}&user=USER&title={title}&message={summary}&url={link}&priority=2&retry=60&expire=3600"
      resolvedBody: "token={secret}&user=USER&title={title}&message={summary}&url={link}"
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
receivers:
  - name: dba
    slack: { urlFile: slack.url }
    group: { by: [rack], wait: 10s }
clusters:
  - { name: orders, connection: "host=db1,db2", labels: { rack: r7 } }
  - { name: stock, connection: "host=db3,db4", labels: { rack: r7 } }
---
receivers:
  - name: dba
    slack: { urlFile: slack.url }
    title: "<!here> {status}: {cluster}, {verdict}"
    text: |
      {summary}
      Keep {keep}: {reason}
      {written}
      Our notes: <https://wiki.example/{verdict}|{verdict}>, runbook: {runbook}, page: {link}
clusters: [{ name: orders, connection: "host=db1,db2" }]
---
listen: 127.0.0.1:9432            # web interface, API and /metrics
state: /var/lib/primacy           # directory of the journal
notify:
  - webhook: https://alerts.example/hook
defaults:                         # for every cluster, also those found in Kubernetes
  user: primacy
  sslmode: verify-full
  sslrootcert: /etc/primacy/root.crt
  interval: 200ms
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
    managers:                     # compared with the servers, which are authoritative
      patroni: [http://stock-a:8008, http://stock-b:8008, http://10.0.0.3:8008]
maintenance:                      # recurring windows without notifications
  - { cluster: orders, days: [sunday], at: "02:00", for: 2h, reason: weekly patches }
---
exporter:
  authModules:
    main:
      type: userpass
      userpass: { username: scraper, password: change-me }
      options: { sslmode: require }
clusters:
  - { name: orders, connection: "host=db1,db2,db3 user=primacy" }
