---
- name: Stop the service
  ansible.builtin.systemd:
    name: primacy
    state: stopped
    enabled: false
  when: _primacy_is_service and _primacy_program.stat.exists

- name: Remove the hooks
  ansible.builtin.command:
    argv: "{{ ['primacy', 'hooks', 'remove'] + _primacy_hook_flags + (['--purge'] if primacy_purge | bool else []) }}"
  register: _primacy_hooks_remove
  changed_when: _primacy_hooks_remove.rc == 0 and (_primacy_hooks_remove.stdout | from_json).changed
  check_mode: false
  when: _primacy_is_managed and _primacy_program.stat.exists

- name: Drop the roles on the primary
  when: _primacy_is_member
  become: true
  become_user: postgres
  block:
    - name: List the databases of a primary that has the roles
      ansible.builtin.command:
        argv:
          - psql
          - --no-psqlrc
          - --tuples-only
          - --no-align
          - --host={{ primacy_socket_directory }}
          - --port={{ primacy_port }}
          - >-
            --command=SELECT to_json(array(SELECT datname FROM pg_database
            WHERE datallowconn AND NOT pg_is_in_recovery() AND to_regrole('primacy') IS NOT NULL))
      register: _primacy_databases
      changed_when: false
      check_mode: false

    - name: Drop Primacy's schemas, privileges and roles
      ansible.builtin.command:
        argv:
          - psql
          - --no-psqlrc
          - --host={{ primacy_socket_directory }}
          - --port={{ primacy_port }}
          - --set=purge={{ primacy_purge | bool }}
          - --set=last={{ ansible_loop.last }}
        stdin: "{{ lookup('ansible.builtin.file', 'remove-roles.sql') }}"
      environment:
        PGDATABASE: "{{ item }}"
      loop: "{{ _primacy_databases.stdout | from_json }}"
      loop_control:
        extended: true
      changed_when: true

    - name: Report that the roles would be dropped
      ansible.builtin.debug:
        msg: The roles primacy and primacy_repair would be dropped.
      changed_when: true
      when: _primacy_is_check and _primacy_databases.stdout | from_json | length > 0

- name: Remove the program
  ansible.builtin.package:
    name: primacy
    state: absent
  when: _primacy_program.stat.exists

- name: Delete the files
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop: "{{ [_primacy_directory, _primacy_package_path] + (['/var/lib/primacy'] if primacy_purge | bool else []) }}"

# The user stays while it owns the state directory, and dpkg's purge would delete the journal.
- name: Delete what belongs to the state directory
  when: primacy_purge | bool or not _primacy_is_service
  block:
    - name: Let dpkg forget the package
      ansible.builtin.command:
        cmd: dpkg --purge primacy
        removes: /var/lib/dpkg/info/primacy.list

    - name: Delete the service's user
      ansible.builtin.user:
        name: primacy
        state: absent
