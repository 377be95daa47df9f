---
- name: Set up Primacy
  hosts: all
  become: true
  gather_facts: false
  roles:
    - primacy
