clusters:
  - name: a
    host: a1
    managers:
      patroni: [db1:8008, http://u:p@db2:8008, http://db3:8008/cluster, http://db4:8008, http://db4:8008]
      repmgr: yes
      pgpool:
        - port=9999
        - [host=pool1]
        - host=pool1 prot=9999
      stolon: true
      pgAutoFailover: { formation: default }
  - name: b
    host: b1
    managers:
      patroni: { username: me, key: k.pem, uri: http://db1:8008 }
      repmgr: { schema: repmgr }
      pgpool: host=pool1
      pgAutoFailover: port=5433
  - name: c
    host: c1
    managers:
      patroni: []
  - name: d
    host: d1
    managers: patroni
  - name: e
    host: e1
    managers:
      pgAutoFailover: { monitor: "host=m1,m2", group: first }
  - name: f
    host: f1
    managers:
      pcp: { port: 0, user: me, password: x }
  - name: g
    host: g1
    managers:
      pgpool: [host=pool1, host=pool1 port=9998]
      pcp: { user: me, passwordFile: pcp.password }
