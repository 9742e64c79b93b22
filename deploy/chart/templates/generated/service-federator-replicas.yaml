{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if eq (include "federator.expose" $) "shared-loadbalancer" }}
apiVersion: v1
kind: Service
metadata:
  {{- with $.Values.loadBalancerAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-replicas
  namespace: {{ $.Release.Namespace | quote }}
spec:
  externalTrafficPolicy: Cluster
  ports:
  {{- range $n := until (int $.Values.replicas) }}
  - name: federator-{{ $n }}
    port: {{ add 7450 $n }}
    protocol: TCP
    targetPort: 7443
  {{- end }}
  type: LoadBalancer
{{- end }}
