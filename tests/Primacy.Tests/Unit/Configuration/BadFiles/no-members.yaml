clusters:
  - name: orders
  - connection: host=db1
  -
