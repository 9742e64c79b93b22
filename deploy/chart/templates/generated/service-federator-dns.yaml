{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-dns
  namespace: {{ $.Release.Namespace | quote }}
spec:
  {{- with $.Values.dns.clusterIP }}
  clusterIP:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  ports:
  - name: dns
    port: 53
    protocol: UDP
    targetPort: dns
  - name: dns-tcp
    port: 53
    protocol: TCP
    targetPort: dns-tcp
  selector:
    app.kubernetes.io/name: federator
