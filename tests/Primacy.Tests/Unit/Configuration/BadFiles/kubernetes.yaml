kubernetes:
  kubeconfig: [a, b]
  context:
  namespaces: [good, Not_Good, ""]
  namespace: one
