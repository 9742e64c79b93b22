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
  # Replicas need no order, and a region that starts needs two of three at once.
  podManagementPolicy: Parallel
  # Also when it is scaled: to none is a pause, and must not cost the region. The disk
  # of a replica that has left is emptied when its pod comes back.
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
    spec:
      serviceAccountName: federator
      nodeSelector:
        kubernetes.io/os: linux
      # Longer than the pause before a replica is told to end, and what it then takes to
      # leave its region, or to hand over the lead.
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
          image: federator.dev/federator:dev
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
            # Where federator in this pod (kubectl exec) finds the agent.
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
          # /healthz says that the process answers, and nothing of others: neither a
          # region without a leader nor another region can have a pod killed. /readyz
          # says whether it can answer clients, from what it has on its own disk too.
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
          # It answers on until every node knows that its endpoints are gone: queries
          # that still come would find nobody.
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
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 2Gi
---
# One at a time, so that a region keeps its quorum while nodes are drained. A pod that
# is not ready holds up no drain.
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
