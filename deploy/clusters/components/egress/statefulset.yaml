apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: federator
  namespace: federator-system
spec:
  template:
    spec:
      containers:
        - name: federator
          env:
            - name: FEDERATOR_EGRESS_GATEWAY
              value: "true"
