# Golden signals at the HTTP port and at a TCP port with an access log.
clients: [envoy]
signals: true
proxy: {forward: {"127.0.0.1:5432": db.shop}}
---
apiVersion: federator.dev/v1alpha1
kind: TelemetryPolicy
metadata: {name: db, namespace: shop}
spec:
  targetRefs: [{kind: Service, name: db}]
  accessLog: {}
