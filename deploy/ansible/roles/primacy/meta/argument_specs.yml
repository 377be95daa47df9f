---
argument_specs:
  main:
    short_description: Install or remove Primacy's service, roles and hooks
    description:
      - The hosts of the group C(primacy) run the service. A host with C(primacy_cluster) is a member of that cluster.
      - Set the variables of a cluster in the inventory, with the same values for all of its members.
    options:
      primacy_state:
        description: C(absent) removes Primacy. Set it for the members of one cluster to remove only that cluster.
        choices: [present, absent]
        default: present
      primacy_purge:
        description: With C(absent), also delete the saved copies of lost commits, the journal and the undo logs.
        type: bool
        default: false
      primacy_package_file:
        description: The .deb or .rpm on the control node. Without it, the package comes from the hosts' repositories.
        default: ""
      primacy_service_group:
        description: The group of the hosts that run the service.
        default: primacy
      primacy_config:
        description: The keys of primacy.yaml except C(clusters), such as C(receivers) and C(defaults).
        type: dict
        default: {}
      primacy_files:
        description: Files on the control node that are copied to /etc/primacy, such as certificates and tokens.
        type: list
        elements: str
        default: []
      primacy_cluster:
        description: The name of the cluster of which this host is a member.
      primacy_mode:
        description: The mode of the cluster.
        choices: [observe, propose, protect]
        default: observe
      primacy_manager:
        description: The HA manager of the cluster.
        choices: [patroni, repmgr, none]
        default: patroni
      primacy_cluster_config:
        description: Further keys of the cluster in primacy.yaml, such as C(writeAddresses).
        type: dict
        default: {}
      primacy_superuser_connection:
        description: The login with which the service's host creates the roles, as a connection string without hosts.
        default: user=postgres
      primacy_superuser_password:
        description: The password of that login. It is not stored. Without it, root's ~/.pgpass is used.
        default: ""
      primacy_password:
        description: The password of the role C(primacy). Without it, a random one is created once.
        default: ""
      primacy_repair_password:
        description: The password of the role C(primacy_repair). Without it, a random one is created once.
        default: ""
      primacy_host:
        description: The name or address at which the service reaches this member. By default, its inventory name.
      primacy_port:
        description: The port of this member's PostgreSQL.
        type: int
        default: 5432
      primacy_patroni_scheme:
        description: The scheme of the REST API of this member's Patroni.
        choices: [http, https]
        default: http
      primacy_patroni_port:
        description: The port of that API.
        type: int
        default: 8008
      primacy_hooks:
        description: Whether the hooks are installed on this member. By default, they are unless the mode is C(observe).
        type: bool
      primacy_hook_options:
        description: >-
          Further arguments of C(primacy hooks install). C(--guard) lets an old primary rejoin under repmgr, and
          C(--watch) keeps the guard running, so that a primary that is cut off makes its commits wait.
        type: list
        elements: str
        default: []
      primacy_data_directory:
        description: This member's data directory, if the host has several members.
        default: ""
      primacy_manager_config:
        description: The file of this member's Patroni or repmgr, if C(primacy hooks) does not find it.
        default: ""
      primacy_socket_directory:
        description: The directory of the socket through which the user postgres drops the roles at a removal.
        default: /var/run/postgresql
