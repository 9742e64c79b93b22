{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator
  namespace: {{ $.Release.Namespace | quote }}
