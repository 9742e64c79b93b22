{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if dig "enabled" false (default dict $.Values.egressGateway) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/name: federator-egress
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-egress
  namespace: {{ $.Release.Namespace | quote }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: federator-egress
  unhealthyPodEvictionPolicy: AlwaysAllow
{{- end }}
