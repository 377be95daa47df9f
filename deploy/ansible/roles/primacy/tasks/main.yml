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

- name: Start the service
  ansible.builtin.systemd:
    name: primacy
    state: started
    enabled: true
  register: _primacy_start
  when: _primacy_is_present and _primacy_is_service and not _primacy_is_pending

- name: Restart the service after a change
  ansible.builtin.meta: flush_handlers

- name: Remove what is no longer wanted
  ansible.builtin.import_tasks: remove.yml
  when: _primacy_is_service or _primacy_is_member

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
