---
galaxy_info:
  role_name: primacy
  namespace: primacy
  author: The Primacy authors
  description: Primacy's service, roles and hooks for PostgreSQL clusters
  license: Apache-2.0
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [all]
  galaxy_tags: [postgresql, monitoring]
