listn: 127.0.0.1:9432
webhooks:
  - http://alerts
clusters:
  - name: orders
    conection: host=db1
    intervall: 1s
    sslMode: require
    for:
      no-primry: 5s
      healthy: 5s
    colour: red
