listen: [a]
state:
notify:
  webhook: http://alerts
defaults: 5
clusters:
  - just text
  - name: [orders]
    connection: { host: db1 }
  - name: stock
    instances: db1
    for: [5s]
  - name: empty
    instances: []
  - name: odd
    instances:
      - [db1]
      - { name: x }
      - { host: db1, prot: 5 }
