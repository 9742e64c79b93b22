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
{{- if and .trustDomain (not .createBefore) }}
  {{- fail "trustDomain requires createBefore, so that a cluster that is rebuilt from these values creates no second federation: set it to tomorrow's date, or to a past date if the federation exists" }}
{{- end }}
{{- if and .createBefore (not .trustDomain) }}
  {{- fail "createBefore requires trustDomain: set it only in the cluster that creates the federation" }}
{{- end }}
{{- if and .ephemeral .storageClass }}
  {{- fail "storageClass cannot be combined with ephemeral, which uses no volumes: remove one of them" }}
{{- end }}
{{- if and .ephemeral .paused }}
  {{- fail "paused cannot be combined with ephemeral: without volumes, stopping all replicas loses the region" }}
{{- end }}
{{- if and .loadBalancerAnnotations (not (hasSuffix "loadbalancer" (include "federator.expose" $))) }}
  {{- fail "loadBalancerAnnotations requires expose=loadbalancer or expose=shared-loadbalancer" }}
{{- end }}
{{- if and .sidecars .sidecars.webhookHostNetwork (eq (int .sidecars.webhookPort) 10250) }}
  {{- fail "sidecars.webhookPort cannot be 10250 with sidecars.webhookHostNetwork, because the kubelet has that port: choose another" }}
{{- end }}
{{- if and .network (not .gateway) }}
  {{- fail "the defaults of gateway are missing, because --reuse-values omits those that an earlier chart lacked: use --reset-then-reuse-values" }}
{{- end }}
{{- if and .gateway .gateway.serviceAnnotations (or (not .network) (eq .expose "hostport") (not .gateway.replicas)) }}
  {{- fail "gateway.serviceAnnotations requires a gateway with a load balancer: set network, and do not use expose=hostport or gateway.replicas=0" }}
{{- end }}
{{- range $name, $given := dict
  "podLabels" (pick (.podLabels | default dict) "app.kubernetes.io/name")
  "podAnnotations" (pick (.podAnnotations | default dict) "checksum/config" "federator.dev/expose" "federator.dev/network")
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

{{- /* A member has created the Lease. Before that, the network can still be corrected. */}}
{{- with and (lookup "coordination.k8s.io/v1" "Lease" .Release.Namespace "federator-imports") (lookup "v1" "ConfigMap" .Release.Namespace "federator").data }}
  {{- if ne (.network | default "default") ($.Values.network | default "default") }}
    {{- fail (printf "this cluster has joined in the network %[1]s, which cannot change: set network=%[1]s, or remove the cluster from the federation and install it again" (.network | default "default")) }}
  {{- end }}
{{- end }}
