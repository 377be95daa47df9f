---
# A reload would ignore some keys, such as 'listen'.
- name: Restart Primacy
  ansible.builtin.systemd:
    name: primacy
    state: restarted
  # The status is that from before the start. A service that has just started has read the new files.
  when: not ansible_check_mode and _primacy_start.status.ActiveState == 'active'
