tls_server_config:
  cert: not a certificate
  key: |
    -----BEGIN PRIVATE KEY-----
    secret
  min_version: TLS13
  max_version: TLS12
  client_allowed_sans: a
