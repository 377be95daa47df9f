# As in Bitnami's chart, these values are templates, and initdbScriptsCM replaces initdbScripts.
postgresql:
  command: [/database, start]
  args: []
  initdbScripts: {}
  initdbScriptsCM: ""
