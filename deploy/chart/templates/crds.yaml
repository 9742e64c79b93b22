{{- /*
The CRDs are templates, because Helm never upgrades the files of a crds directory. They are
never deleted, because that would delete all objects of their kinds.
*/}}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- $wanted := $.Values.crds.federator }}
{{- if ne $crd.spec.group "federator.dev" }}
  {{- $wanted = $.Values.crds.multiCluster }}
  {{- if $wanted }}
    {{- with lookup $crd.apiVersion $crd.kind "" $crd.metadata.name }}
      {{- $owner := .metadata.annotations | default dict }}
      {{- $wanted = and (eq (get $owner "meta.helm.sh/release-name") $.Release.Name) (eq (get $owner "meta.helm.sh/release-namespace") $.Release.Namespace) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if $wanted }}
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" }}
---
{{ merge $crd (dict "metadata" (dict "annotations" $keep "labels" (include "federator.labels" $ | fromYaml))) | toYaml }}
{{- end }}
{{- end }}
