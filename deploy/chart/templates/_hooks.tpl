{{- define "federator.hook" }}
  labels:
    app.kubernetes.io/name: {{ .app }}
  annotations:
    helm.sh/hook: {{ .events }}
    helm.sh/hook-weight: {{ .weight | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{- /* A Job that runs federator with .args, and its service account. The caller adds the permissions. */}}
{{- define "federator.hookJob" }}
{{- $root := .root }}
{{- $name := .name }}
{{- $context := include "federator.cluster" $root }}
{{- $hook := include "federator.hook" (dict "app" .app "events" .events "weight" 0) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ $root.Release.Namespace | quote }}
  {{- $hook }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $root.Release.Namespace | quote }}
  {{- $hook }}
data:
  kubeconfig: |
    apiVersion: v1
    kind: Config
    clusters:
      - name: local
        cluster:
          server: https://kubernetes.default.svc
          certificate-authority: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
    users:
      - name: job
        user:
          tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
    contexts:
      - name: {{ $context | quote }}
        context: {cluster: local, user: job}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ $root.Release.Namespace | quote }}
  {{- include "federator.hook" (dict "app" .app "events" .events "weight" 1) }}
spec:
  backoffLimit: 3
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {{ .app }}
        istio.io/dataplane-mode: none
        sidecar.istio.io/inject: "false"
        {{- with omit (default dict $root.Values.podLabels) "istio.io/dataplane-mode" "sidecar.istio.io/inject" }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        linkerd.io/inject: disabled
        {{- with omit (default dict $root.Values.podAnnotations) "linkerd.io/inject" }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      {{- range $key, $value := pick $root.Values "imagePullSecrets" "nodeSelector" "tolerations" }}
      {{- with $value }}
      {{ $key }}:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        {{- if not $root.Values.openshift }}
        runAsUser: 65532
        runAsGroup: 65532
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: federator
          image: {{ include "federator.image" $root | quote }}
          imagePullPolicy: {{ $root.Values.image.pullPolicy | quote }}
          args:
            {{- range .args }}
            - {{ . | quote }}
            {{- end }}
            - --kubeconfig=/etc/federator/kubeconfig
            - {{ print "--context=" $context | quote }}
            - {{ print "--federator-namespace=" $root.Release.Namespace | quote }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: kubeconfig
              mountPath: /etc/federator
              readOnly: true
      volumes:
        - name: kubeconfig
          configMap:
            name: {{ $name }}
{{- end }}
