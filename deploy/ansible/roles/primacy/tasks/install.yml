---
- name: Copy the package
  ansible.builtin.copy:
    src: "{{ primacy_package_file }}"
    dest: "{{ _primacy_package_path }}"
    mode: "0644"
  register: _primacy_package_copy
  when: primacy_package_file | length > 0

- name: Install the .deb
  ansible.builtin.apt:
    deb: "{{ _primacy_package_path }}"
  register: _primacy_package_deb
  when: primacy_package_file.endswith('.deb') and not (_primacy_is_check and _primacy_package_copy.changed)

- name: Install the .rpm
  ansible.builtin.dnf:
    name: "{{ _primacy_package_path }}"
    state: present
    # The package is not signed.
    disable_gpg_check: true
  register: _primacy_package_rpm
  when: primacy_package_file.endswith('.rpm') and not (_primacy_is_check and _primacy_package_copy.changed)

- name: Install the package from a repository
  ansible.builtin.package:
    name: primacy
    state: present
  register: _primacy_package_named
  when: primacy_package_file | length == 0
