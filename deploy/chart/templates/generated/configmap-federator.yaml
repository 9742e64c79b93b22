{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
apiVersion: v1
data:
  agent.yaml: |
    {{- include "federator.agentConfig" $ | trim | nindent 4 }}
  cluster: {{ include "federator.cluster" $ | quote }}
  expose: {{ include "federator.expose" $ | quote }}
  {{- with $.Values.network }}
  network:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if $.Values.nodeDaemon }}
  nodeDaemon: "true"
{{- end }}
  region: {{ $.Values.region | quote }}
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator
  namespace: {{ $.Release.Namespace | quote }}
