tls_server_config:
  cert: x
  client_auth_type: RequireAndVerify
basic_auth_users: [alice]
rate_limit: { interval: 1s }
