leadership:
  lease: Not_A_Name
  namespace: [a]
  duration: 1s
  leases: 3
  replicasPerCluster: 0
  backupInterval: 1m
clusters:
  - { name: orders, host: db1 }
