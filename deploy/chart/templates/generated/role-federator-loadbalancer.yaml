{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if eq (include "federator.expose" $) "loadbalancer" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: federator
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-loadbalancer
  namespace: {{ $.Release.Namespace | quote }}
rules:
- apiGroups:
  - ""
  resources:
  - services
  verbs:
  - get
{{- end }}
