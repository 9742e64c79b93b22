{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if and $.Values.network (gt (int $.Values.gateway.replicas) 0) }}
{{- if not (eq (include "federator.expose" $) "hostport") }}
apiVersion: v1
kind: Service
metadata:
  {{- with $.Values.gateway.serviceAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  labels:
    app.kubernetes.io/name: federator-gateway
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-gateway
  namespace: {{ $.Release.Namespace | quote }}
spec:
  ports:
  - name: tunnel
    port: 7445
    protocol: TCP
    targetPort: tunnel
  selector:
    app.kubernetes.io/name: federator-gateway
  type: LoadBalancer
{{- end }}
{{- end }}
