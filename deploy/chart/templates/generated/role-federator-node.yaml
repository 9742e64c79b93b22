{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if $.Values.nodeDaemon }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: federator-node
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-node
  namespace: {{ $.Release.Namespace | quote }}
rules:
- apiGroups:
  - ""
  resourceNames:
  - federator-gateway-trust
  resources:
  - configmaps
  verbs:
  - get
{{- end }}
