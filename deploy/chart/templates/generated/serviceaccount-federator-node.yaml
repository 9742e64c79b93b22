{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if or $.Values.nodeDaemon (and (dig "enabled" false (default dict $.Values.sidecars)) (eq (dig "capture" "init" (default dict $.Values.sidecars)) "cni")) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: federator-node
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-node
  namespace: kube-system
{{- end }}
