clusters:
  - name: a
    connection: host=db1 prot=5432 sslmode=on
  - name: b
    connection: 'host=db2 service=x'
  - name: c
    connection: "postgres://u:p@db3,[::1/db"
  - name: d
    connection: >-
      host=db4
      usr=me
  - name: e
    connection: "host=db5\tusr=me"
  - name: f
    connection: host=db6,db7 port=1,2,3 connect_timeout=soon
