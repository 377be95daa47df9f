---
_primacy_directory: /etc/primacy
_primacy_service_hosts: "{{ groups[primacy_service_group] | default([]) }}"
_primacy_is_service: "{{ inventory_hostname in _primacy_service_hosts }}"
_primacy_is_member: "{{ primacy_cluster is defined }}"
_primacy_is_managed: "{{ _primacy_is_member and primacy_manager != 'none' }}"
_primacy_is_present: "{{ primacy_state == 'present' }}"
_primacy_wants_hooks: "{{ _primacy_is_present and _primacy_is_managed and primacy_hooks | bool }}"

# The keys that 'primacy init' writes into a new file. The user's primacy_config overrides them.
_primacy_base_config:
  defaults:
    user: primacy
    repair:
      sequenceGap: auto

_primacy_is_check: "{{ _primacy_check_probe is skipped }}"
_primacy_hook_flags: >-
  {{ ['--yes', '--output', 'json'] + (['--dry-run'] if _primacy_is_check else [])
     + (['--data-directory', primacy_data_directory] if primacy_data_directory else [])
     + (['--manager-config', primacy_manager_config] if primacy_manager_config else []) }}

# A check neither installs the package nor writes the files. A command would then report on the old ones, or fail.
_primacy_is_pending: >-
  {{ _primacy_is_check and [
       _primacy_package_copy | default({}), _primacy_package_deb | default({}), _primacy_package_rpm | default({}),
       _primacy_package_named | default({}), _primacy_copied_files | default({}), _primacy_written_config | default({})
     ] | select('changed') | list | length > 0 }}

_primacy_clusters: "{{ _primacy_inventory.clusters | default([]) | selectattr('state', '==', 'present') | list }}"
_primacy_package_path: /var/cache/primacy-package{{ primacy_package_file | splitext | last }}
