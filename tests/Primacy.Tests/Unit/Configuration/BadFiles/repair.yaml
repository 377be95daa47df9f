repair: propose
defaults: { repair: on }
kubernetes: { repair: auto }
clusters:
  - { name: orders, host: db1, repair: [observe] }
  - { name: stock, host: db2, repair: off }
  - name: billing
    host: db3
    repair:
      vetoTime: 2h
      maxLostTransactions: -1
      stopCommand: [ssh, db3, poweroff]
      rejoinCommand: ssh {host} rejoin
      checkCommand: [ssh, "{primaryHost}", "true"]
