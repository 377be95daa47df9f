web:
  read: maybe
  tokens:
    - { file: a }
    - { name: anna }
    - { name: bert, file: a, variable: B }
    - { name: cora, file: a, may: everything }
    - { name: cora, file: b, cluster: orders }
    - dora
  proxy: { from: [nowhere, 10.0.0.0/99] }
  actors: [[anna]]
maintenance:
  - { cluster: order, at: noon, for: 30d, reason: patches }
  - { cluster: orders, days: [someday, 3], at: "02:00", for: 2h }
  - {}
clusters:
  - { name: orders, host: db1 }
