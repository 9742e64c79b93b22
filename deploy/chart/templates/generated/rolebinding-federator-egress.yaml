{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if dig "enabled" false (default dict $.Values.egressGateway) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-egress
  namespace: {{ $.Release.Namespace | quote }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: federator-egress
subjects:
- kind: ServiceAccount
  name: federator
  namespace: {{ $.Release.Namespace | quote }}
{{- end }}
