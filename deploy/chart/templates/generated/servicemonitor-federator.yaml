{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if $.Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- with $.Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator
  namespace: {{ $.Release.Namespace | quote }}
spec:
  endpoints:
  - honorLabels: true
    path: /metrics
    port: http
  selector:
    matchLabels:
      app.kubernetes.io/name: federator
      federator.dev/metrics: "true"
{{- end }}
