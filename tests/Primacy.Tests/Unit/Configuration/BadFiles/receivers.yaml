externalUrl: primacy.example
receivers:
  - slack: https://hooks.example/secret
  - name: Nobody Knows
    slack: ftp://hooks.example/secret
  - name: twice
    webhook: http://one
    slack: http://two
  - name: none
  - name: mail
    email: { server: "mail example", from: nobody, to: [a@b.example, "@"], tls: some, password: secret }
  - name: plain
    email: { server: mail, from: a@b.example, to: c@d.example, tls: none, username: u, password: secret }
  - name: plain
    command: { run: [] }
  - name: am
    alertmanager: { urls: [am1:9093], resend: 1ms }
  - name: pd
    pagerDuty: { routingKey: secret, routingKeyFile: f, dedup: x }
  - name: empty
    opsgenie: {}
    sendResolved: perhaps
  - name: good
    command: /bin/true
  - name: fine
    command: { run: /bin/true, timeout: 1ms }
  - { name: words, slack: "http://x", title: "{clustr} is ill", text: "{cluster" }
  - { name: hook, webhook: "http://x", text: "{cluster}" }
  - { name: pd2, pagerDuty: { routingKey: secret }, group: { by: rack } }
  - { name: am2, alertmanager: "http://am", group: { wait: 1s } }
  - { name: chat, slack: "http://x", group: { by: [], wait: 1h, max: 3 } }
routes:
  - { receivers: [plian, good], severity: bad, verdicts: [no-primry, healthy], repeat: 1s }
  - { clusters: "*" }
  - { labels: [a], receivers: good }
clusters:
  - name: orders
    connection: host=db1
    labels: { team: [a] }
