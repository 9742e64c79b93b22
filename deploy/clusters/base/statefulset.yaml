apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: federator
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
spec:
  replicas: 3
  serviceName: federator-peers
  # Start all pods at once: a region needs two of three replicas to become ready.
  podManagementPolicy: Parallel
  # Keep the disks when scaling down too, so that scaling to zero only pauses the region. A
  # replica that has left clears its disk when its pod returns.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: federator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: federator
        istio.io/dataplane-mode: none
        sidecar.istio.io/inject: "false"
      annotations:
        linkerd.io/inject: disabled
    spec:
      serviceAccountName: federator
      nodeSelector:
        kubernetes.io/os: linux
      # Allows for the preStop delay, plus the time to leave the region or transfer
      # leadership.
      terminationGracePeriodSeconds: 75
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: federator
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: federator
      containers:
        - name: federator
          image: federator.dev/federator:-set-your-image
          imagePullPolicy: IfNotPresent
          args: [pod, --config, /etc/federator/agent.yaml]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: HOST_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: FEDERATOR_REGION
              valueFrom:
                configMapKeyRef:
                  name: federator
                  key: region
            - name: FEDERATOR_CLUSTER
              valueFrom:
                configMapKeyRef:
                  name: federator
                  key: cluster
            - name: FEDERATOR_EXPOSE
              valueFrom:
                configMapKeyRef:
                  name: federator
                  key: expose
            # Lets commands that run through kubectl exec find the agent.
            - name: FEDERATOR_SOCKET
              value: /run/federator/federator.sock
          ports:
            - name: peer
              containerPort: 7443
              protocol: TCP
            - name: gossip
              containerPort: 7946
              protocol: UDP
            - name: xds
              containerPort: 7444
              protocol: TCP
            - name: dns
              containerPort: 8053
              protocol: UDP
            - name: dns-tcp
              containerPort: 8053
              protocol: TCP
            - name: http
              containerPort: 7480
              protocol: TCP
            - name: outside
              containerPort: 7481
              protocol: TCP
          # /healthz checks only that the process responds, so the loss of a leader or of
          # another region never restarts a pod. /readyz checks that the replica can answer
          # clients, if necessary from its own disk.
          startupProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          # Keep answering until every node has removed this pod from the Service's
          # endpoints.
          lifecycle:
            preStop:
              sleep:
                seconds: 5
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/federator
            - name: run
              mountPath: /run/federator
            - name: config
              mountPath: /etc/federator
              readOnly: true
            - name: alarms
              mountPath: /etc/federator-alarms
              readOnly: true
      volumes:
        - name: run
          emptyDir:
            medium: Memory
            sizeLimit: 1Mi
        - name: config
          configMap:
            name: federator
            items:
              - key: agent.yaml
                path: agent.yaml
        # The credentials of alarms, if you create this Secret (docs/reference/drills.md).
        - name: alarms
          secret:
            secretName: federator-alarms
            optional: true
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 2Gi
---
# Evict one pod at a time, so that the region keeps its quorum during node drains. A pod
# that is not ready does not block a drain.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: federator
  namespace: federator-system
  labels:
    app.kubernetes.io/name: federator
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: federator
