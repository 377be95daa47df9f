listen: none
listen: 127.0.0.1:1
clusters:
  - name: orders
    name: orders2
    host: db1,db2,db1
  - name: orders
    host: db9
  - name: stock
    instances: [db2, db7, db7, {name: x, host: a}, {name: x, host: b}]
  - name: mixed
    connection: host=db4 user=a password=b
    user: c
    passwordFile: pw
    password: d
    instances: [db5]
