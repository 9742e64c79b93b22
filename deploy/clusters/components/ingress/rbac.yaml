# What the replicas need for ingress. They can neither read Secrets nor create pods.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: federator-ingress
  labels:
    app.kubernetes.io/name: federator-ingress
rules:
  - apiGroups: [gateway.networking.k8s.io]
    resources: [gatewayclasses, gateways, listenersets, tlsroutes, tcproutes, backendtlspolicies]
    verbs: [list, watch]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [gatewayclasses/status, gateways/status, listenersets/status, tlsroutes/status, tcproutes/status, backendtlspolicies/status]
    verbs: [update]
  - apiGroups: [federator.dev]
    resources: [edgepolicies]
    verbs: [list, watch]
  - apiGroups: [federator.dev]
    resources: [edgepolicies/status]
    verbs: [update]
  # The condition SupportedVersion of a GatewayClass.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames:
      - gatewayclasses.gateway.networking.k8s.io
      - gateways.gateway.networking.k8s.io
      - listenersets.gateway.networking.k8s.io
      - httproutes.gateway.networking.k8s.io
      - grpcroutes.gateway.networking.k8s.io
      - tlsroutes.gateway.networking.k8s.io
      - tcproutes.gateway.networking.k8s.io
      - referencegrants.gateway.networking.k8s.io
      - backendtlspolicies.gateway.networking.k8s.io
    verbs: [get]
  # CA certificates. A replica keeps only the key ca.crt.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: federator-ingress
  labels:
    app.kubernetes.io/name: federator-ingress
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: federator-ingress
subjects:
  - kind: ServiceAccount
    name: federator
    namespace: federator-system
---
# Lets the replicas keep the ConfigMap with which the controller and the Gateways verify them up to date.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: federator-ingress
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator-ingress
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [federator-gateway-trust]
    verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: federator-ingress
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator-ingress
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: federator-ingress
subjects:
  - kind: ServiceAccount
    name: federator
    namespace: federator-system
---
# A role for the users who run Gateways in a namespace. Nothing is bound to it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: federator-gateways
  labels:
    app.kubernetes.io/name: federator-ingress
rules:
  - apiGroups: [gateway.networking.k8s.io]
    resources: [gateways, listenersets, tlsroutes, tcproutes, backendtlspolicies]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [federator.dev]
    resources: [edgepolicies]
    verbs: [get, list, watch, create, update, patch, delete]
