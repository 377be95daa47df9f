---
- name: Check the inventory and the hosts
  ansible.builtin.import_tasks: preflight.yml
  when: _primacy_is_service or _primacy_is_member

- name: Install the package
  ansible.builtin.import_tasks: install.yml
  when: _primacy_is_present and (_primacy_is_service or _primacy_wants_hooks)

- name: Write the configuration and create the roles
  ansible.builtin.import_tasks: configure.yml
  when: _primacy_is_present and _primacy_is_service

# The hooks precede the service, which would warn that they are missing.
- name: Install the hooks
  ansible.builtin.command:
    argv: "{{ ['primacy', 'hooks', 'install'] + _primacy_hook_flags + primacy_hook_options }}"
  register: _primacy_hooks_install
  changed_when: _primacy_hooks_install.rc == 0 and (_primacy_hooks_install.stdout | from_json).changed
  check_mode: false
  when: _primacy_wants_hooks and not _primacy_is_pending

- name: Run the service with the current files
  when: _primacy_is_present and _primacy_is_service and not _primacy_is_pending
  block:
    # The service writes its token at each start. A handler would lose the restart of a run that was interrupted.
    - name: Find the files that are newer than the service
      ansible.builtin.command:
        argv:
          - find
          - "{{ _primacy_directory }}"
          - -type
          - f
          - -newer
          - "{{ primacy_config.state | default('/var/lib/primacy') }}/primacy.token"
      register: _primacy_newer
      changed_when: false
      failed_when: false
      check_mode: false

    # A reload would ignore some keys, such as 'listen'.
    - name: Start or restart the service
      ansible.builtin.systemd:
        name: primacy
        state: "{{ 'restarted' if _primacy_newer.stdout else 'started' }}"
        enabled: true

- name: Remove Primacy
  ansible.builtin.import_tasks: remove.yml
  when: not _primacy_is_present and (_primacy_is_service or _primacy_is_member)

# This comes last, so that a cluster with a fault does not keep the service from watching the others.
- name: Report the clusters whose set-up is incomplete
  ansible.builtin.fail:
    msg: "{{ item.1 }} {{ (item.2 | from_json).missing | join(' ') if item.2 else '' }}"
  loop: >-
    {{ _primacy_faults | map(attribute='item.name')
       | zip(_primacy_faults | map(attribute='stderr'), _primacy_faults | map(attribute='stdout')) | list }}
  loop_control:
    label: "{{ item.0 }}"
  vars:
    _primacy_faults: "{{ _primacy_init.results | default([]) | selectattr('rc', 'defined') | selectattr('rc') | list }}"
