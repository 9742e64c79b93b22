{{- /* Checks that values.schema.json cannot express with a clear message. */}}
{{- with .Values }}
{{- if not .region }}
  {{- fail "region is missing: set it to this cluster's region, for example with --set region=us-west" }}
{{- end }}
{{- if and .trustDomain (not .recoveryRecipient) }}
  {{- fail "trustDomain requires recoveryRecipient: run \"federator recovery-key FILE\", keep the file safe, and set the public key that it prints. To join an existing federation, omit trustDomain" }}
{{- end }}
{{- if and .recoveryRecipient (not .trustDomain) }}
  {{- fail "recoveryRecipient requires trustDomain: set both in the cluster that creates the federation, and neither in the others" }}
{{- end }}
{{- if and .ephemeral .storageClass }}
  {{- fail "storageClass cannot be combined with ephemeral, which uses no volumes: remove one of them" }}
{{- end }}
{{- if and .ephemeral .paused }}
  {{- fail "paused cannot be combined with ephemeral: without volumes, stopping all replicas loses the region" }}
{{- end }}
{{- if and .loadBalancerAnnotations (not (hasSuffix "loadbalancer" .expose)) }}
  {{- fail "loadBalancerAnnotations requires expose=loadbalancer or expose=shared-loadbalancer" }}
{{- end }}
{{- range $name, $given := dict
  "podLabels" (pick (.podLabels | default dict) "app.kubernetes.io/name")
  "podAnnotations" (pick (.podAnnotations | default dict) "checksum/config" "federator.dev/expose")
  "loadBalancerAnnotations" (pick (.loadBalancerAnnotations | default dict) "metallb.io/allow-shared-ip" "lbipam.cilium.io/sharing-key")
  "serviceMonitor.labels" (pick (.serviceMonitor.labels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/managed-by" "helm.sh/chart")
  "prometheusRule.labels" (pick (.prometheusRule.labels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/managed-by" "helm.sh/chart")
}}
  {{- if $given }}
    {{- fail (printf "%s cannot contain %s, which the chart sets" $name (keys $given | sortAlpha | join ", ")) }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* The replicas' volumes belong to one region and cluster. lookup finds nothing under helm template and Argo CD. */}}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace "federator").data }}
  {{- if or (ne .region $.Values.region) (ne .cluster (include "federator.cluster" $)) }}
    {{- fail (printf "this cluster is installed as region %s, cluster %s, and these names cannot change: restore them, or remove the cluster from the federation and install it again" .region .cluster) }}
  {{- end }}
{{- end }}
