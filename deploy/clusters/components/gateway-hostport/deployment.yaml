apiVersion: apps/v1
kind: Deployment
metadata:
  name: federator-gateway
  namespace: federator-system
spec:
  # An additional pod would wait forever if every node's port is taken.
  strategy:
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
  template:
    spec:
      initContainers:
        - name: bootstrap
          env:
            - name: HOST_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
      containers:
        - name: envoy
          ports:
            - containerPort: 7445
              protocol: TCP
              hostPort: 7445
