{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: federator
{{- if $.Values.serviceMonitor.enabled }}
    federator.dev/metrics: "true"
{{- end }}
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-peers
  namespace: {{ $.Release.Namespace | quote }}
spec:
  clusterIP: None
  ports:
{{- if $.Values.serviceMonitor.enabled }}
  - name: http
    port: 7480
    protocol: TCP
    targetPort: http
{{- end }}
  - name: peer
    port: 7443
    protocol: TCP
    targetPort: peer
  - name: gossip
    port: 7946
    protocol: UDP
    targetPort: gossip
  - name: xds
    port: 7444
    protocol: TCP
    targetPort: xds
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: federator
