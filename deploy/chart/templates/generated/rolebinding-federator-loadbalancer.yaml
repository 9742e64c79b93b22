{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if eq (include "federator.expose" $) "loadbalancer" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-loadbalancer
  namespace: {{ $.Release.Namespace | quote }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: federator-loadbalancer
subjects:
- kind: ServiceAccount
  name: federator
  namespace: {{ $.Release.Namespace | quote }}
{{- end }}
