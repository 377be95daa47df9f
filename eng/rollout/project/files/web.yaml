tls_server_config: { cert_file: watcher.crt, key_file: watcher.key }
