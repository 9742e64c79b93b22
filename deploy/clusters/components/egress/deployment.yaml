# The identity of the egress gateways. It has no permissions in the cluster.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: federator-egress
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator-egress
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: federator-egress
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator-egress
spec:
  replicas: 2
  # Lets the sidecars learn of a new Envoy and check it before an old one drains.
  minReadySeconds: 10
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: federator-egress
  template:
    metadata:
      labels:
        app.kubernetes.io/name: federator-egress
        istio.io/dataplane-mode: none
        sidecar.istio.io/inject: "false"
      annotations:
        linkerd.io/inject: disabled
    spec:
      serviceAccountName: federator-egress
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: federator-egress
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: federator-egress
      initContainers:
        # Writes Envoy's bootstrap and the first certificate.
        - name: bootstrap
          image: federator.dev/federator:-set-your-image
          imagePullPolicy: IfNotPresent
          args: [gateway, pod, --egress, --init]
          # The replicas create this ConfigMap once they have joined. Until then the kubelet
          # retries the container every few seconds.
          envFrom:
            - configMapRef:
                name: federator-gateway-trust
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            # Envoy refuses new connections before it reaches this limit.
            - name: ENVOY_MEMORY_LIMIT
              valueFrom:
                resourceFieldRef:
                  containerName: envoy
                  resource: limits.memory
                  divisor: "1"
            # Envoy's queues of new connections are sized for this limit.
            - name: ENVOY_CPU_LIMIT
              valueFrom:
                resourceFieldRef:
                  containerName: envoy
                  resource: limits.cpu
                  divisor: 1m
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: run
              mountPath: /run/gateway
            - name: credentials
              mountPath: /var/run/secrets/federator
              readOnly: true
      containers:
        - name: envoy
          image: envoyproxy/envoy:distroless-v1.40.2
          imagePullPolicy: IfNotPresent
          # By default Envoy starts one worker for each core of the node.
          args: [-c, /run/gateway/envoy.json, --disable-hot-restart, --drain-time-s, "5", --concurrency, "2"]
          ports:
            - name: tunnel
              containerPort: 7441
              protocol: TCP
            - name: status
              containerPort: 7442
              protocol: TCP
          # Readiness does not depend on the replicas. There is no liveness probe, because an
          # Envoy that restarts while the replicas are down has no configuration.
          readinessProbe:
            httpGet:
              path: /ready
              port: status
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 3
          # Keep serving while the container federator drains the gateway, until the sidecars have moved.
          lifecycle:
            preStop:
              sleep:
                seconds: 20
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: run
              mountPath: /run/gateway
        # Renews the certificate, and starts draining as soon as the pod terminates.
        - name: federator
          image: federator.dev/federator:-set-your-image
          imagePullPolicy: IfNotPresent
          args: [gateway, pod]
          envFrom:
            - configMapRef:
                name: federator-gateway-trust
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: run
              mountPath: /run/gateway
            - name: credentials
              mountPath: /var/run/secrets/federator
              readOnly: true
      volumes:
        - name: run
          emptyDir:
            medium: Memory
            sizeLimit: 4Mi
        - name: credentials
          projected:
            sources:
              - serviceAccountToken:
                  path: token
                  audience: federator-gateway
                  expirationSeconds: 3600
              # The current root pins, for a pod that outlives a root. The source is optional
              # because the kubelet retries a failed mount only after up to two minutes.
              - configMap:
                  name: federator-gateway-trust
                  optional: true
                  items:
                    - key: FEDERATOR_PINS
                      path: pins
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: federator-egress
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator-egress
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: federator-egress
