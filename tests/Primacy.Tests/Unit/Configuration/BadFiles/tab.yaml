clusters:
  - name: a
	host: b
