{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator
rules:
- apiGroups:
  - ""
  resources:
  - namespaces
  verbs:
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - nodes
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - services
  verbs:
  - list
  - watch
  - create
  - update
  - patch
  - delete
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices/restricted
  verbs:
  - create
- apiGroups:
  - multicluster.x-k8s.io
  resources:
  - serviceexports
  verbs:
  - list
  - watch
- apiGroups:
  - multicluster.x-k8s.io
  resources:
  - serviceexports/status
  verbs:
  - patch
- apiGroups:
  - multicluster.x-k8s.io
  resources:
  - serviceimports
  verbs:
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - multicluster.x-k8s.io
  resources:
  - serviceimports/status
  verbs:
  - update
- apiGroups:
  - elbv2.k8s.aws
  - eks.amazonaws.com
  resources:
  - targetgroupbindings
  verbs:
  - list
  - watch
- apiGroups:
  - federator.dev
  resources:
  - resolutionpolicies
  - drills
  verbs:
  - list
  - watch
- apiGroups:
  - federator.dev
  resources:
  - resolutionpolicies/status
  - drills/status
  verbs:
  - update
- apiGroups:
  - gateway.networking.k8s.io
  resources:
  - httproutes
  - grpcroutes
  - referencegrants
  verbs:
  - list
  - watch
- apiGroups:
  - gateway.networking.k8s.io
  resources:
  - httproutes/status
  - grpcroutes/status
  verbs:
  - update
- apiGroups:
  - federator.dev
  resources:
  - trafficpolicies
  - telemetrypolicies
  - accesspolicies
  - mtlspolicies
  - namespacepolicies
  - federationpolicies
  - rollouts
  - evacuations
  verbs:
  - list
  - watch
- apiGroups:
  - federator.dev
  resources:
  - trafficpolicies/status
  - telemetrypolicies/status
  - accesspolicies/status
  - mtlspolicies/status
  - rollouts/status
  verbs:
  - update
- apiGroups:
  - federator.dev
  resources:
  - namespacepolicies/status
  - federationpolicies/status
  - evacuations/status
  verbs:
  - update
- apiGroups:
  - federator.dev
  resources:
  - egressgateways
  verbs:
  - list
  - watch
- apiGroups:
  - federator.dev
  resources:
  - egressgateways/status
  verbs:
  - update
- apiGroups:
  - apiextensions.k8s.io
  resourceNames:
  - accesspolicies.federator.dev
  - namespacepolicies.federator.dev
  - federationpolicies.federator.dev
  resources:
  - customresourcedefinitions
  verbs:
  - get
- apiGroups:
  - ""
  resources:
  - events
  verbs:
  - create
  - patch
- apiGroups:
  - authentication.k8s.io
  resources:
  - tokenreviews
  verbs:
  - create
- apiGroups:
  - certificates.k8s.io
  resources:
  - podcertificaterequests
  verbs:
  - watch
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - certificates.k8s.io
  resources:
  - podcertificaterequests/status
  verbs:
  - update
- apiGroups:
  - certificates.k8s.io
  resourceNames:
  - federator.dev:svid:roots
  resources:
  - clustertrustbundles
  verbs:
  - watch
  - create
  - patch
- apiGroups:
  - certificates.k8s.io
  resourceNames:
  - federator.dev/svid
  resources:
  - signers
  verbs:
  - sign
  - attest
