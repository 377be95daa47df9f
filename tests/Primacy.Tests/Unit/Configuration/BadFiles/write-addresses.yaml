clusters:
  - name: a
    host: a1
    writeAddresses:
      - vip:5000
      - host=vip port=5000
      - vip:http
      - host=db1,db2
      - dbname=shop
  - name: b
    host: b1
    writeAddresses: { host: vip }
