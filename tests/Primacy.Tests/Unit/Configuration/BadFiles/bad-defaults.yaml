defaults:
  port: many
  sslmode: sometimes
  interval: 2h
clusters:
  - {name: a, host: a1}
  - {name: b, host: b1}
