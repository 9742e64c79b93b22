{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if or $.Values.nodeDaemon (and (dig "enabled" false (default dict $.Values.sidecars)) (eq (dig "capture" "init" (default dict $.Values.sidecars)) "cni")) }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  labels:
    app.kubernetes.io/name: federator-node
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-node
  namespace: kube-system
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: federator-node
  template:
    metadata:
      annotations:
        linkerd.io/inject: disabled
      labels:
        app.kubernetes.io/name: federator-node
        istio.io/dataplane-mode: none
        sidecar.istio.io/inject: "false"
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: eks.amazonaws.com/compute-type
                operator: NotIn
                values:
                - fargate
              - key: type
                operator: NotIn
                values:
                - virtual-kubelet
      containers:
      - args:
        - node-pod
        env:
{{- if $.Values.nodeDaemon }}
        - name: FEDERATOR_REPLICAS_NAMESPACE
          value: {{ $.Release.Namespace | quote }}
{{- end }}
{{- if and (dig "enabled" false (default dict $.Values.sidecars)) (eq (dig "capture" "init" (default dict $.Values.sidecars)) "cni") }}
        - name: FEDERATOR_SIDECAR_CAPTURE
          value: cni
{{- end }}
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: GOMAXPROCS
          value: "2"
        - name: GOGC
          value: "50"
        image: {{ include "federator.image" $ | quote }}
        imagePullPolicy: {{ $.Values.image.pullPolicy | quote }}
        name: federator
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 10m
            memory: 40Mi
        securityContext:
          appArmorProfile:
            type: Unconfined
          capabilities:
            add:
            - SYS_PTRACE
            - SYS_ADMIN
            - NET_ADMIN
            - DAC_OVERRIDE
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsGroup: 0
          runAsUser: 0
          seLinuxOptions:
            type: spc_t
          seccompProfile:
            type: RuntimeDefault
        volumeMounts:
{{- if $.Values.nodeDaemon }}
        - mountPath: /var/run/secrets/federator
          name: token
          readOnly: true
{{- end }}
{{- if and (dig "enabled" false (default dict $.Values.sidecars)) (eq (dig "capture" "init" (default dict $.Values.sidecars)) "cni") }}
        - mountPath: /host/cni/config
          name: cni-config
        - mountPath: /host/cni/binaries
          name: cni-binaries
        - mountPath: /run/federator-cni
          name: notes
{{- end }}
      dnsPolicy: ClusterFirstWithHostNet
      hostNetwork: true
      hostPID: true
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: system-node-critical
      serviceAccountName: federator-node
      tolerations:
      - operator: Exists
      volumes:
{{- if $.Values.nodeDaemon }}
      - name: token
        projected:
          sources:
          - serviceAccountToken:
              audience: federator-gateway
              expirationSeconds: 3600
              path: token
{{- end }}
{{- if and (dig "enabled" false (default dict $.Values.sidecars)) (eq (dig "capture" "init" (default dict $.Values.sidecars)) "cni") }}
      - hostPath:
          path: {{ dig "cniConfigDir" "/etc/cni/net.d" (default dict $.Values.sidecars) | quote }}
          type: DirectoryOrCreate
        name: cni-config
      - hostPath:
          path: {{ dig "cniBinaryDir" "/opt/cni/bin" (default dict $.Values.sidecars) | quote }}
          type: DirectoryOrCreate
        name: cni-binaries
      - hostPath:
          path: /run/federator-cni
          type: DirectoryOrCreate
        name: notes
{{- end }}
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 10%
{{- end }}
