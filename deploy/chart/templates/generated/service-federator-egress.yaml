{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if dig "enabled" false (default dict $.Values.egressGateway) }}
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: federator-egress
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-egress
  namespace: {{ $.Release.Namespace | quote }}
spec:
  ports:
  - name: tunnel
    port: 7441
    protocol: TCP
    targetPort: tunnel
  selector:
    app.kubernetes.io/name: federator-egress
{{- end }}
