apiVersion: v1
kind: ConfigMap
metadata:
  name: federator
  namespace: federator-system
data:
  nodeDaemon: "true"
