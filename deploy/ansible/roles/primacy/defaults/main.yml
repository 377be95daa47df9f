---
# meta/argument_specs.yml describes these variables: ansible-doc --type role --roles-path roles primacy

primacy_state: present
primacy_purge: false
primacy_package_file: ""

primacy_service_group: primacy
primacy_config: {}
primacy_files: []

primacy_mode: observe
primacy_manager: patroni
primacy_cluster_config: {}
primacy_superuser_connection: user=postgres
primacy_superuser_password: ""
primacy_password: ""
primacy_repair_password: ""

primacy_port: 5432
primacy_patroni_scheme: http
primacy_patroni_port: 8008
primacy_hooks: "{{ primacy_mode != 'observe' }}"
primacy_hook_options: []
primacy_data_directory: ""
primacy_manager_config: ""
primacy_socket_directory: /var/run/postgresql
