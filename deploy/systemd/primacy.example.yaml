# An example of /etc/primacy/primacy.yaml. To have the file, its secrets and the roles made for you, run:
#   primacy init 'host=db1 user=postgres' --apply
# After a change: primacy config check --connect /etc/primacy/primacy.yaml, then systemctl reload primacy
listen: 127.0.0.1:9432
externalUrl: http://localhost:9432   # the beginning of links in alerts
web:
  tokens: [{ name: admin, file: admin.token }]   # paths are relative to this file
receivers:
  - { name: on-call, webhook: "https://alerts.example/hook" }   # or slack, pagerDuty, email, ...
splits: { exportRows: true }
clusters:
  - name: orders
    user: primacy
    passwordFile: orders.password
    instances:
      - { name: db1, host: db1 }
      - { name: db2, host: db2 }
      - { name: db3, host: db3 }
    managers: none   # or { repmgr: true }, or { patroni: [URL, ...] }
    repair:
      mode: propose   # observe, propose or protect
      user: primacy_repair
      passwordFile: orders-repair.password
