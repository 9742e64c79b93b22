apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: federator-sidecars
  labels:
    app.kubernetes.io/name: federator
rules:
  # Which addresses have a sidecar, and which belong to Services.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [list, watch]
  # The resources of a sidecar must fit its namespace.
  - apiGroups: [""]
    resources: [limitranges]
    verbs: [list, watch]
  - apiGroups: [federator.dev]
    resources: [egresspolicies, externalservices]
    verbs: [list, watch]
  - apiGroups: [federator.dev]
    resources: [egresspolicies/status, externalservices/status]
    verbs: [update]
  # Keeps the webhook's CA bundle current.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    resourceNames: [federator]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: federator-sidecars
  labels:
    app.kubernetes.io/name: federator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: federator-sidecars
subjects:
  - kind: ServiceAccount
    name: federator
    namespace: federator-system
