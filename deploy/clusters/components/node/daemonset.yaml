apiVersion: v1
kind: ServiceAccount
metadata:
  name: federator-node
  namespace: kube-system
  labels:
    app.kubernetes.io/name: federator-node
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: federator-node
  labels:
    app.kubernetes.io/name: federator-node
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: federator-node
  labels:
    app.kubernetes.io/name: federator-node
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: federator-node
subjects:
  - kind: ServiceAccount
    name: federator-node
    namespace: kube-system
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: federator-node
  namespace: kube-system
  labels:
    app.kubernetes.io/name: federator-node
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: federator-node
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      labels:
        app.kubernetes.io/name: federator-node
        istio.io/dataplane-mode: none
        sidecar.istio.io/inject: "false"
      annotations:
        linkerd.io/inject: disabled
    spec:
      serviceAccountName: federator-node
      priorityClassName: system-node-critical
      nodeSelector:
        kubernetes.io/os: linux
      # These nodes run no DaemonSet, and a pod that stays pending there would block updates.
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: eks.amazonaws.com/compute-type, operator: NotIn, values: [fargate]}
                  - {key: type, operator: NotIn, values: [virtual-kubelet]}
      # Callers, servers and injected pods may run on any node.
      tolerations:
        - operator: Exists
      # It starts before the node has a pod network, reads the node's conntrack table, and finds
      # the processes of pods.
      hostNetwork: true
      hostPID: true
      dnsPolicy: ClusterFirstWithHostNet
      containers:
        - name: federator
          image: federator.dev/federator:-set-your-image
          imagePullPolicy: IfNotPresent
          args: [node-pod]
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            # Go keeps memory for each processor, and a large node has many.
            - name: GOMAXPROCS
              value: "2"
            - name: GOGC
              value: "50"
          resources:
            requests:
              cpu: 10m
              memory: 40Mi
            limits:
              memory: 256Mi
          securityContext:
            runAsUser: 0
            runAsGroup: 0
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              # To open the network namespace and the sockets of another user's process, to enter
              # that namespace, to change its rules and conntrack entries, and to use the
              # directories in /proc and of CNI that root does not own.
              add: [SYS_PTRACE, SYS_ADMIN, NET_ADMIN, DAC_OVERRIDE]
            seccompProfile:
              type: RuntimeDefault
            appArmorProfile:
              type: Unconfined
            seLinuxOptions:
              type: spc_t
