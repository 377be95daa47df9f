clusters:
  - name: "a
