name: Bug report
description: A wrong verdict, a missed or false alert, a failed repair, or another fault.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >-
        Report a vulnerability as SECURITY.md describes, not here. Remove passwords, tokens and the URLs of webhooks
        from everything that you paste.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: If `primacy lab` can reproduce it, add the commands.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Output of `primacy version`
    validations:
      required: true
  - type: input
    id: environment
    attributes:
      label: Environment
      description: The version of PostgreSQL, the HA manager or operator, and how Primacy is installed.
      placeholder: PostgreSQL 17, Patroni 4.0, .deb on Debian 12
    validations:
      required: true
  - type: textarea
    id: explanation
    attributes:
      label: Output of `primacy explain CLUSTER`
      description: Add `--at TIME` for an incident that is over.
      render: text
  - type: textarea
    id: log
    attributes:
      label: Configuration and log
      render: text
