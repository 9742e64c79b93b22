# Lets the daemons read the replicas' address, and the root pins with which they verify them.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: federator-node
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator-node
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [federator-gateway-trust]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: federator-node
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator-node
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: federator-node
subjects:
  - kind: ServiceAccount
    name: federator-node
    namespace: kube-system
