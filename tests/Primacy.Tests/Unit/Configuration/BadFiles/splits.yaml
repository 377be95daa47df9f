splits:
  maxMiB: 2GB
  exportRow: true
clusters:
  - name: orders
    connection: host=db1,db2
