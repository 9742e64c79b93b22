{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator
  namespace: {{ $.Release.Namespace | quote }}
rules:
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - get
  - create
  - delete
- apiGroups:
  - ""
  resources:
  - configmaps
  verbs:
  - get
  - list
  - create
  - delete
- apiGroups:
  - ""
  resourceNames:
  - federator-init
  - federator-gateway-trust
  resources:
  - configmaps
  verbs:
  - update
- apiGroups:
  - apps
  resourceNames:
  - federator
  resources:
  - statefulsets
  verbs:
  - get
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - federator-imports
  resources:
  - leases
  verbs:
  - get
  - update
