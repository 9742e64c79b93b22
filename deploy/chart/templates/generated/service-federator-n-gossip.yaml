{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if eq (include "federator.expose" $) "loadbalancer" }}
{{- range $n := until (int $.Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    lbipam.cilium.io/sharing-key: federator-{{ $n }}
    metallb.io/allow-shared-ip: federator-{{ $n }}
    {{- with $.Values.loadBalancerAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-{{ $n }}-gossip
  namespace: {{ $.Release.Namespace | quote }}
spec:
  externalTrafficPolicy: Local
  ports:
  - name: gossip
    port: 7946
    protocol: UDP
    targetPort: gossip
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: federator-{{ $n }}
  type: LoadBalancer
{{- end }}
{{- end }}
