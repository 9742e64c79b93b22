{{/* The command line recognizes a Helm installation by the label managed-by. */}}
{{- define "federator.labels" -}}
app.kubernetes.io/managed-by: {{ .Release.Service | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." | quote }}
{{- end }}

{{- define "federator.cluster" -}}
{{ .Values.cluster | default .Values.region }}
{{- end }}

{{- define "federator.expose" -}}
{{ .Values.expose | default (ternary "pod" "shared-loadbalancer" (empty .Values.network)) }}
{{- end }}

{{- define "federator.imageName" -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag }}{{ end }}
{{- end }}

{{- define "federator.image" -}}
{{ include "federator.imageName" .Values.image }}
{{- end }}

{{- define "federator.agentConfig" -}}
{{- if .Values.agentConfig -}}
{{ mergeOverwrite (.Files.Get "files/agent.yaml" | fromYaml) .Values.agentConfig | toYaml }}
{{- else -}}
{{ .Files.Get "files/agent.yaml" }}
{{- end }}
{{- end }}
