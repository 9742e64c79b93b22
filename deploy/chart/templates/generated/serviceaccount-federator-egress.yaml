{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if dig "enabled" false (default dict $.Values.egressGateway) }}
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: federator-egress
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-egress
  namespace: {{ $.Release.Namespace | quote }}
{{- end }}
