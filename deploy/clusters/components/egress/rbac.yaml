# Lets the replicas keep the ConfigMap with which the gateways verify them up to date.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: federator-egress
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [federator-gateway-trust]
    verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: federator-egress
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: federator-egress
subjects:
  - kind: ServiceAccount
    name: federator
    namespace: federator-system
