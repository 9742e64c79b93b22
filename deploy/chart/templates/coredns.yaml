{{- /*
Jobs that run "federator dns install" and "federator dns delete". Their service account and its
permissions are hooks too, so that they exist only while a Job runs. Each Job has its own,
because older versions of Argo CD recognize a post-delete hook only if it has no other event.
*/}}
{{- if .Values.dns.configureCoreDNS }}
{{- range $verb, $events := dict "install" "post-install,post-upgrade,post-rollback" "delete" "post-delete" }}
{{- $name := print "federator-coredns-" $verb }}
{{- $hook := include "federator.hook" (dict "app" "federator-coredns" "events" $events "weight" 0) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: kube-system
  {{- $hook }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [coredns, coredns-custom]
    verbs: [get, update]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [coredns-custom]
    verbs: [delete]
  # For coredns-custom. RBAC cannot restrict create to a name.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [kube-dns]
    verbs: [get, update]
  # RKE2 renders its Corefile from the HelmChartConfig.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [rke2-coredns-rke2-coredns]
    verbs: [get]
  - apiGroups: [helm.cattle.io]
    resources: [helmchartconfigs]
    resourceNames: [rke2-coredns]
    verbs: [get, update]
  {{- if eq $verb "install" }}
  - apiGroups: [helm.cattle.io]
    resources: [helmchartconfigs]
    verbs: [create]
  {{- end }}
  # Detects the version of CoreDNS, and NodeLocal DNSCache.
  - apiGroups: [apps]
    resources: [deployments]
    resourceNames: [coredns]
    verbs: [get]
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [node-local-dns]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-target
  namespace: {{ $.Release.Namespace | quote }}
  {{- $hook }}
rules:
  - apiGroups: [""]
    resources: [services]
    resourceNames: [federator-dns]
    verbs: [get]
{{- range $role, $namespace := dict $name "kube-system" (print $name "-target") $.Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $role }}
  namespace: {{ $namespace | quote }}
  {{- $hook }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $.Release.Namespace | quote }}
{{- end }}
{{- if $.Values.openshift }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  {{- $hook }}
rules:
  - apiGroups: [operator.openshift.io]
    resources: [dnses]
    resourceNames: [default]
    verbs: [get, update]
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
    namespace: {{ $.Release.Namespace | quote }}
{{- end }}
{{- $args := list "dns" $verb "--yes" }}
{{- if eq $verb "install" }}
{{- $args = append $args (print "--zone=" (get ($.Values.agentConfig | default dict) "zone" | default "clusterset.local" | trimSuffix ".")) }}
{{- end }}
{{- include "federator.hookJob" (dict "root" $ "name" $name "app" "federator-coredns" "events" $events "args" $args) }}
{{- end }}
{{- end }}
