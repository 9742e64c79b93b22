{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if $.Values.nodeDaemon }}
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/name: federator-node
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-node
  namespace: {{ $.Release.Namespace | quote }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: federator-node
subjects:
- kind: ServiceAccount
  name: federator-node
  namespace: kube-system
{{- end }}
