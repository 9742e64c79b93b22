apiVersion: v1
kind: ServiceAccount
metadata:
  name: federator
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
---
# Cluster-wide permissions: read exports and write imports.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: federator
  labels:
    app.kubernetes.io/name: federator
rules:
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
  # A pod gets its own node at startup, to find its zone.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  # The derived Services of imports. patch is for the selector of a name that is kept in the full form.
  - apiGroups: [""]
    resources: [services]
    verbs: [list, watch, create, update, patch, delete]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch, create, update, delete]
  # OpenShift requires this of whoever writes a slice with addresses of the pod network. Elsewhere it has no effect.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices/restricted]
    verbs: [create]
  - apiGroups: [multicluster.x-k8s.io]
    resources: [serviceexports]
    verbs: [list, watch]
  - apiGroups: [multicluster.x-k8s.io]
    resources: [serviceexports/status]
    verbs: [patch]
  - apiGroups: [multicluster.x-k8s.io]
    resources: [serviceimports]
    verbs: [list, watch, create, update, delete]
  - apiGroups: [multicluster.x-k8s.io]
    resources: [serviceimports/status]
    verbs: [update]
  # The selector of a Service whose pods an AWS load balancer targets must not be changed.
  - apiGroups: [elbv2.k8s.aws, eks.amazonaws.com]
    resources: [targetgroupbindings]
    verbs: [list, watch]
  # ResolutionPolicies and Drills, and their status.
  - apiGroups: [federator.dev]
    resources: [resolutionpolicies, drills]
    verbs: [list, watch]
  - apiGroups: [federator.dev]
    resources: [resolutionpolicies/status, drills/status]
    verbs: [update]
  # Routes, their policies and rollouts, and their status.
  - apiGroups: [gateway.networking.k8s.io]
    resources: [httproutes, grpcroutes, referencegrants]
    verbs: [list, watch]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [httproutes/status, grpcroutes/status]
    verbs: [update]
  - apiGroups: [federator.dev]
    resources: [trafficpolicies, telemetrypolicies, accesspolicies, mtlspolicies, namespacepolicies, federationpolicies, rollouts, evacuations]
    verbs: [list, watch]
  - apiGroups: [federator.dev]
    resources: [trafficpolicies/status, telemetrypolicies/status, accesspolicies/status, mtlspolicies/status, rollouts/status]
    verbs: [update]
  - apiGroups: [federator.dev]
    resources: [namespacepolicies/status, federationpolicies/status, evacuations/status]
    verbs: [update]
  # EgressGateways, which hold for all clusters, and their status.
  - apiGroups: [federator.dev]
    resources: [egressgateways]
    verbs: [list, watch]
  - apiGroups: [federator.dev]
    resources: [egressgateways/status]
    verbs: [update]
  # Tells the deletion of a policy from that of its CRD, which must not lift the policy.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames: [accesspolicies.federator.dev, namespacepolicies.federator.dev, federationpolicies.federator.dev]
    verbs: [get]
  # patch increments the count of a repeated Event.
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
  # Authenticates pods by their service account tokens.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  # The signer of pod certificates, which compares each request with its pod.
  - apiGroups: [certificates.k8s.io]
    resources: [podcertificaterequests]
    verbs: [watch]
  # DNS also recognizes the cluster's pods by their addresses, which may be outside the nodes' podCIDRs.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  - apiGroups: [certificates.k8s.io]
    resources: [podcertificaterequests/status]
    verbs: [update]
  - apiGroups: [certificates.k8s.io]
    resources: [clustertrustbundles]
    resourceNames: ["federator.dev:svid:roots"]
    verbs: [watch, create, patch]
  - apiGroups: [certificates.k8s.io]
    resources: [signers]
    resourceNames: [federator.dev/svid]
    verbs: [sign, attest]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: federator
  labels:
    app.kubernetes.io/name: federator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: federator
subjects:
  - kind: ServiceAccount
    name: federator
    namespace: federator-system
---
# Permissions in federator's namespace: joining pods, and electing the import writer.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: federator
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
rules:
  # The join tokens, federator-join-POD. There is no list or watch, so a replica can read a
  # Secret only by name.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, delete]
  # federator-waiting-POD announces that a pod is waiting for a token.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, list, create, delete]
  # Records that the trust domain was created, and publishes the root pins to federator's other pods.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [federator-init, federator-gateway-trust]
    verbs: [update]
  # Reads the desired number of replicas.
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [federator]
    verbs: [get]
  # Elects the cluster's import writer.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [federator-imports]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: federator
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: federator
subjects:
  - kind: ServiceAccount
    name: federator
    namespace: federator-system
