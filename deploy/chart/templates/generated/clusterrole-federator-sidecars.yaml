{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if dig "enabled" false (default dict $.Values.sidecars) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-sidecars
rules:
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - list
  - watch
- apiGroups:
  - networking.k8s.io
  resources:
  - servicecidrs
  verbs:
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - limitranges
  verbs:
  - list
  - watch
- apiGroups:
  - federator.dev
  resources:
  - egresspolicies
  - externalservices
  verbs:
  - list
  - watch
- apiGroups:
  - federator.dev
  resources:
  - egresspolicies/status
  - externalservices/status
  verbs:
  - update
- apiGroups:
  - admissionregistration.k8s.io
  resourceNames:
  - federator
  resources:
  - mutatingwebhookconfigurations
  verbs:
  - get
  - update
{{- end }}
