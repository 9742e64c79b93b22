apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: federator
  namespace: federator-system
spec:
  template:
    metadata:
      annotations:
        # A pod reads its expose mode only at startup, so a change must restart it.
        federator.dev/expose: shared-loadbalancer
