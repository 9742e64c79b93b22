{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if and $.Values.network (gt (int $.Values.gateway.replicas) 0) }}
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: federator-gateway
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-gateway
  namespace: {{ $.Release.Namespace | quote }}
{{- end }}
