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

# The service uses a new password at once. So it gets one only where init can also give it to the role.
- name: Find the clusters whose primary accepts the superuser
  ansible.builtin.import_tasks: init.yml
  vars:
    _primacy_action: --dry-run
    _primacy_counts_changes: false
  when: not _primacy_is_check

- name: Write the passwords of the roles
  ansible.builtin.copy:
    content: "{{ _primacy_secret }}\n"
    dest: "{{ _primacy_directory }}/{{ item.0.name }}{{ item.1.suffix }}"
    owner: root
    group: primacy
    mode: "0640"
  loop: "{{ _primacy_clusters | product(_primacy_roles) | list }}"
  vars:
    _primacy_reachable: "{{ _primacy_init.results | selectattr('stdout') | map(attribute='item.name') | list }}"
    _primacy_roles:
      - { variable: primacy_password, suffix: .password }
      - { variable: primacy_repair_password, suffix: -repair.password }
    _primacy_secret: "{{ hostvars[item.0.member][item.1.variable] | default(lookup('vars', item.1.variable)) }}"
  no_log: true
  diff: false
  when:
    - _primacy_secret | string | length > 0
    - _primacy_is_check or item.0.name in _primacy_reachable

- name: Create the roles, and try them
  ansible.builtin.import_tasks: init.yml
  vars:
    _primacy_action: "{{ '--dry-run' if _primacy_is_check else '--apply' }}"
    _primacy_counts_changes: true
  when: not _primacy_is_pending
