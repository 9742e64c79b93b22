{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if or $.Values.nodeDaemon (and (dig "enabled" false (default dict $.Values.sidecars)) (eq (dig "capture" "init" (default dict $.Values.sidecars)) "cni")) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: federator-node
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-node
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: federator-node
subjects:
- kind: ServiceAccount
  name: federator-node
  namespace: kube-system
{{- end }}
