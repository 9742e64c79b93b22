{{- /* Generated from deploy/clusters by make chart. Do not edit. */}}
{{- if dig "enabled" false (default dict $.Values.egressGateway) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/name: federator-egress
    {{- with include "federator.labels" $ | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: federator-egress
  namespace: {{ $.Release.Namespace | quote }}
spec:
  minReadySeconds: 10
  replicas: {{ int (dig "replicas" 2 (default dict $.Values.egressGateway)) }}
  selector:
    matchLabels:
      app.kubernetes.io/name: federator-egress
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        linkerd.io/inject: disabled
      labels:
        app.kubernetes.io/name: federator-egress
        istio.io/dataplane-mode: none
        sidecar.istio.io/inject: "false"
        {{- with omit (default dict $.Values.podLabels) "istio.io/dataplane-mode" "sidecar.istio.io/inject" }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      containers:
      - args:
        - -c
        - /run/gateway/envoy.json
        - --disable-hot-restart
        - --drain-time-s
        - "5"
        - --concurrency
        - "2"
        image: {{ dig "envoyImage" "" (default dict $.Values.egressGateway) | default "envoyproxy/envoy:distroless-v1.40.2" | quote }}
        imagePullPolicy: IfNotPresent
        lifecycle:
          preStop:
            sleep:
              seconds: 20
        name: envoy
        ports:
        - containerPort: 7441
          name: tunnel
          protocol: TCP
        - containerPort: 7442
          name: status
          protocol: TCP
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /ready
            port: status
          periodSeconds: 2
          timeoutSeconds: 3
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 100m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /run/gateway
          name: run
      - args:
        - gateway
        - pod
        envFrom:
        - configMapRef:
            name: federator-gateway-trust
        image: {{ include "federator.image" $ | quote }}
        imagePullPolicy: {{ $.Values.image.pullPolicy | quote }}
        name: federator
        resources:
          limits:
            memory: 128Mi
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /run/gateway
          name: run
        - mountPath: /var/run/secrets/federator
          name: credentials
          readOnly: true
      enableServiceLinks: false
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      initContainers:
      - args:
        - gateway
        - pod
        - --egress
        - --init
        env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: ENVOY_MEMORY_LIMIT
          valueFrom:
            resourceFieldRef:
              containerName: envoy
              divisor: "1"
              resource: limits.memory
        - name: ENVOY_CPU_LIMIT
          valueFrom:
            resourceFieldRef:
              containerName: envoy
              divisor: 1m
              resource: limits.cpu
        envFrom:
        - configMapRef:
            name: federator-gateway-trust
        image: {{ include "federator.image" $ | quote }}
        imagePullPolicy: {{ $.Values.image.pullPolicy | quote }}
        name: bootstrap
        resources:
          limits:
            memory: 128Mi
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /run/gateway
          name: run
        - mountPath: /var/run/secrets/federator
          name: credentials
          readOnly: true
      nodeSelector:
        kubernetes.io/os: linux
        {{- with dig "nodeSelector" dict (default dict $.Values.egressGateway) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $.Values.priorityClassName }}
      priorityClassName:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- if not $.Values.openshift }}
        fsGroup: 65532
        {{- end }}
        {{- if not $.Values.openshift }}
        runAsGroup: 65532
        {{- end }}
        runAsNonRoot: true
        {{- if not $.Values.openshift }}
        runAsUser: 65532
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: federator-egress
      terminationGracePeriodSeconds: 30
      {{- with dig "tolerations" list (default dict $.Values.egressGateway) }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: federator-egress
        matchLabelKeys:
        - pod-template-hash
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: federator-egress
        matchLabelKeys:
        - pod-template-hash
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - emptyDir:
          medium: Memory
          sizeLimit: 4Mi
        name: run
      - name: credentials
        projected:
          sources:
          - serviceAccountToken:
              audience: federator-gateway
              expirationSeconds: 3600
              path: token
          - configMap:
              items:
              - key: FEDERATOR_PINS
                path: pins
              name: federator-gateway-trust
              optional: true
{{- end }}
