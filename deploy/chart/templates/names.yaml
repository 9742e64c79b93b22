{{- /*
A Job that gives the kept names back to Kubernetes. The replicas do that when they stop, but
helm uninstall deletes their permissions first.
*/}}
{{- $name := "federator-names-release" }}
{{- $hook := include "federator.hook" (dict "app" $name "events" "post-delete" "weight" 0) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  {{- $hook }}
rules:
  - apiGroups: [""]
    resources: [services]
    verbs: [list, patch, delete]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  {{- $hook }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace | quote }}
{{- include "federator.hookJob" (dict "root" . "name" $name "app" $name "events" "post-delete" "args" (list "names" "release")) }}
