apiVersion: v1
kind: Namespace
metadata: {name: federator-system}
---
apiVersion: v1
kind: Namespace
metadata: {name: store}
---
apiVersion: v1
kind: Service
metadata: {namespace: store, name: web}
spec:
  sessionAffinity: ClientIP
  ports: [{name: http, port: 80, targetPort: 8080, appProtocol: http}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  namespace: store
  name: web
  labels: {kubernetes.io/service-name: web}
addressType: IPv4
ports: [{name: http, port: 8080}]
endpoints:
  - {addresses: [192.0.2.31], zone: a, conditions: {ready: true}}
  - {addresses: [192.0.2.32], zone: b, conditions: {ready: false}}
---
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceExport
metadata: {namespace: store, name: web}
spec:
  exportedLabels: {team: store}
---
apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {namespace: store, name: web}
spec: {service: web, ramp: 10s}
