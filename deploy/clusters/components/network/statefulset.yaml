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
          # A flag makes an image without support for networks fail. It would ignore an
          # environment variable, and join the default network permanently.
          args: [pod, --config, /etc/federator/agent.yaml, --network, $(FEDERATOR_NETWORK)]
          env:
            - name: FEDERATOR_NETWORK
              valueFrom:
                configMapKeyRef:
                  name: federator
                  key: network
