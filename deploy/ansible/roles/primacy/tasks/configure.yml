---
- name: Copy the certificates and other files
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: "{{ _primacy_directory }}/{{ item | basename }}"
    owner: root
    group: primacy
    mode: "0640"
  loop: "{{ primacy_files }}"
  register: _primacy_copied_files
  diff: false
  notify: Restart Primacy

# The service reads these files for each login, so it needs no restart.
- name: Write the passwords of the roles
  ansible.builtin.copy:
    content: "{{ _primacy_secret }}\n"
    dest: "{{ _primacy_directory }}/{{ item.0.name }}{{ item.1.suffix }}"
    owner: root
    group: primacy
    mode: "0640"
  loop: "{{ _primacy_clusters | product(_primacy_roles) | list }}"
  vars:
    _primacy_roles:
      - { variable: primacy_password, suffix: .password }
      - { variable: primacy_repair_password, suffix: -repair.password }
    _primacy_secret: "{{ hostvars[item.0.member][item.1.variable] | default(lookup('vars', item.1.variable)) }}"
  no_log: true
  diff: false
  when: _primacy_secret | string | length > 0

# The file may contain secrets, such as the URL of a webhook.
- name: Write the configuration
  ansible.builtin.template:
    src: primacy.yaml.j2
    dest: "{{ _primacy_directory }}/primacy.yaml"
    owner: root
    group: primacy
    mode: "0640"
    validate: primacy config check --dir {{ _primacy_directory }} %s
  register: _primacy_written_config
  # The members of a cluster that is being removed must not go on while the service still watches them.
  any_errors_fatal: true
  diff: false
  notify: Restart Primacy

# The password goes through stdin, because Ansible would put a task's environment on a command line.
- name: Create the roles, and try them
  ansible.builtin.command:
    argv: >-
      {{ ['sh', '-c', 'export PGPASSWORD="$(cat)"; exec "$@"', 'sh', 'primacy', 'init', _primacy_login,
          '--name', item.name, '--yes', '--output', 'json', _primacy_action]
         + (['--set-passwords'] if _primacy_has_passwords else []) }}
    stdin: "{{ hostvars[item.member].primacy_superuser_password | default(primacy_superuser_password) }}\n"
  loop: "{{ _primacy_clusters }}"
  vars:
    _primacy_login: >-
      {{ item.hosts }} {{ hostvars[item.member].primacy_superuser_connection | default(primacy_superuser_connection) }}
    _primacy_has_passwords: >-
      {{ (hostvars[item.member].primacy_password | default(primacy_password)
          ~ hostvars[item.member].primacy_repair_password | default(primacy_repair_password)) | length > 0 }}
  register: _primacy_init
  changed_when: _primacy_init.stdout | length > 0 and (_primacy_init.stdout | from_json).changed
  failed_when: false
  check_mode: false
  no_log: true
  when: not _primacy_is_pending
