tls_server_config:
  cert_file: no-such.crt
  key_file: no-such.key
  key: inline
  client_ca_file: no-such.crt
  client_allowed_sans: [prometheus]
  min_version: TLS11
  max_version: "1.3"
  cipher_suites: [TLS_RSA_WITH_AES_128_CBC_SHA, TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA384]
  prefer_server_cipher_suites: false
  curve_preferences: [X25519]
  certfile: server.crt
http_server_config:
  http2: perhaps
  headers:
    X-Frame-Options: DENY
    X-Content-Type-Options: sniff
    X-Powered-By: us
basic_auth_users:
  alice: secret
  bob: $2y$10$short
  bob: $2y$10$mDwo.lAisC94iLAyP81MCesa29IzH37oigHC/42V2pdJlUprsJPze
  "a:b": $2y$10$mDwo.lAisC94iLAyP81MCesa29IzH37oigHC/42V2pdJlUprsJPze
rate_limit:
  interval: soon
  burst: 0
tls: {}
