{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if and $.Values.network (gt (int $.Values.gateway.replicas) 0) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/name: federator-gateway
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-gateway
  namespace: {{ $.Release.Namespace | quote }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: federator-gateway
  unhealthyPodEvictionPolicy: AlwaysAllow
{{- end }}
