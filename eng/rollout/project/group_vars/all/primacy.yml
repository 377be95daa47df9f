primacy_package_file: primacy.deb
primacy_mode: observe
primacy_superuser_password: "{{ vault_postgres_password }}"
primacy_password: "{{ vault_primacy_password }}"
primacy_repair_password: "{{ vault_repair_password }}"
primacy_patroni_scheme: https
primacy_files: "{{ query('fileglob', playbook_dir ~ '/files/*') }}"
primacy_config:
  listen: :9432
  externalUrl: https://watcher:9432
  webConfigFile: web.yaml
  web: { read: login, tokens: [{ name: admin, file: admin.token }] }
  receivers:
    - name: on-call
      alertmanager: { urls: ["https://control:9093"], ca: ca.crt, cert: watcher.crt, key: watcher.key }
  defaults:
    sslmode: verify-full
    sslrootcert: ca.crt
    managers:
      patroni: { ca: ca.crt, cert: watcher.crt, key: watcher.key, username: patroni, passwordFile: patroni.password }
