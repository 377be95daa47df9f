clusters:
  - name: a
    host: a1
exporter:
  allowUnconfiguredTargets: perhaps
  authModules:
    one: secret
    two: {}
    three:
      type: iam
      userpass: { username: u }
      options: { sslmod: disable, host: db1, sslkeylogfile: x, dbname: [a] }
    four:
      type: userpass
      userpass: { username: u, password: secret, user: v }
      options: [a]
      option: {}
    four: {}
