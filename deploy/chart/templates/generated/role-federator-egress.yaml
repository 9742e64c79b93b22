{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if dig "enabled" false (default dict $.Values.egressGateway) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-egress
  namespace: {{ $.Release.Namespace | quote }}
rules:
- apiGroups:
  - ""
  resourceNames:
  - federator-gateway-trust
  resources:
  - configmaps
  verbs:
  - update
{{- end }}
