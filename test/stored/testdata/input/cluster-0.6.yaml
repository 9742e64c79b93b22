apiVersion: federator.dev/v1alpha1
kind: EgressGateway
metadata: {name: banks}
spec:
  namespaces: [store]
  regions: [{name: west, exitAddresses: [203.0.113.8]}]
---
apiVersion: federator.dev/v1alpha1
kind: Evacuation
metadata: {namespace: store, name: new-nodes}
spec:
  service: web
  scope: {region: east}
  duration: 1h
  percent: 50
