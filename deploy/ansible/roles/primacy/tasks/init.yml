---
# The password goes through stdin, because Ansible would put a task's environment on a command line.
- name: Run primacy init for each cluster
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
  changed_when: _primacy_counts_changes and _primacy_init.stdout | length > 0 and (_primacy_init.stdout | from_json).changed
  failed_when: false
  check_mode: false
  no_log: true
