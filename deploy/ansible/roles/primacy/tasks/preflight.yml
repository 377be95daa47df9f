---
- name: Require a host for the service
  ansible.builtin.assert:
    that: _primacy_service_hosts | length > 0
    fail_msg: The group '{{ primacy_service_group }}' has no host. Add the host that runs the service to it.
    quiet: true

# The variable ansible_check_mode misses the keyword check_mode of a play.
- name: Find out whether this is a check
  ansible.builtin.command: "true"
  register: _primacy_check_probe
  changed_when: false

- name: List the clusters of the inventory
  ansible.builtin.set_fact:
    _primacy_inventory: "{{ lookup('ansible.builtin.template', 'clusters.json.j2') | from_yaml }}"
  no_log: true
  when: _primacy_is_service

- name: Require the same settings for all members of a cluster
  ansible.builtin.assert:
    that: _primacy_inconsistent | length == 0
    fail_msg: >-
      The members of {{ _primacy_inconsistent | join(', ') }} differ in primacy_state, primacy_mode, primacy_manager
      or primacy_cluster_config. Set these variables for the cluster's group.
    quiet: true
  vars:
    _primacy_inconsistent: >-
      {{ _primacy_inventory.clusters | rejectattr('is_consistent') | map(attribute='name') | list }}
  any_errors_fatal: true
  when: _primacy_is_service

# Ansible leaves another host's variable as it is if that uses one which the host lacks. It would become the password.
- name: Require that the passwords are defined for the members
  ansible.builtin.assert:
    that: not (hostvars[item.0][item.1] | default('') | string is match('[{][{].*[}][}]$'))
    fail_msg: The value of {{ item.1 }} uses a variable that {{ item.0 }} lacks. Define that one in the inventory.
    quiet: true
  loop: >-
    {{ _primacy_clusters | map(attribute='member')
       | product(['primacy_superuser_password', 'primacy_password', 'primacy_repair_password']) | list }}
  any_errors_fatal: true
  when: _primacy_is_service

- name: Look for the program
  ansible.builtin.stat:
    path: /usr/bin/primacy
    get_checksum: false
    get_mime: false
    get_attributes: false
  register: _primacy_program
  when: not _primacy_is_present

# Without its roles and its service, a fence would stay, and lost commits would be forgotten.
- name: Refuse a removal during an incident
  when: not _primacy_is_present
  any_errors_fatal: true
  block:
    - name: Ask systemd whether the service runs
      ansible.builtin.systemd:
        name: primacy
      delegate_to: "{{ _primacy_service_hosts | first }}"
      register: _primacy_unit

    - name: List the open incidents
      ansible.builtin.command: primacy incidents --output json
      delegate_to: "{{ _primacy_service_hosts | first }}"
      register: _primacy_incidents
      changed_when: false
      check_mode: false
      when: _primacy_unit.status.ActiveState == 'active'

    - name: Require that no incident is open
      ansible.builtin.assert:
        that: _primacy_open | length == 0
        fail_msg: >-
          These incidents are open: {{ _primacy_open | join(', ', 'key') }}. Resolve them first.
          To remove Primacy in spite of them, stop its service.
        quiet: true
      vars:
        _primacy_all: "{{ _primacy_incidents.stdout | default('[]') | from_json }}"
        _primacy_open: >-
          {{ _primacy_all if _primacy_is_service
             else _primacy_all | selectattr('cluster', '==', primacy_cluster | string) | list }}
