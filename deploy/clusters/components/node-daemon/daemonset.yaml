apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: federator-node
  namespace: kube-system
spec:
  template:
    spec:
      containers:
        - name: federator
          env:
            - name: FEDERATOR_REPLICAS_NAMESPACE
              value: federator-system
          volumeMounts:
            - name: token
              mountPath: /var/run/secrets/federator
              readOnly: true
      volumes:
        - name: token
          projected:
            sources:
              - serviceAccountToken:
                  path: token
                  audience: federator-gateway
                  expirationSeconds: 3600
