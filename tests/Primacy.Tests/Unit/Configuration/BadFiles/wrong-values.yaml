listen: everywhere
notify:
  - webhook: ftp://alerts
  - webhook: http://alerts
  - webhook: http://alerts
  - mail: me
clusters:
  - name: Orders
    host: db1
    interval: 500
    timeout: 2m
    switchoverTolerance: five
    keepFiringFor: 25h
    sslmode: requrie
    for:
      blind: -1s
  - name: stock
    instances: [db1:x, 'db2:70000', 'db3 ', "", a@b, {host: 'd,e', name: 'two words', port: -1}]
    interval: 10ms
