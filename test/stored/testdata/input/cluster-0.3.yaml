apiVersion: federator.dev/v1alpha1
kind: AccessPolicy
metadata: {namespace: store, name: default-deny}
spec: {defaultDeny: true, dryRun: true}
---
apiVersion: federator.dev/v1alpha1
kind: MTLSPolicy
metadata: {namespace: store, name: web}
spec: {callers: [shop/frontend, billing/*]}
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {namespace: store, name: web}
spec:
  targetRefs: [{group: "", kind: Service, name: web}]
  circuitBreaker: {maxRequests: 100}
---
apiVersion: federator.dev/v1alpha1
kind: TelemetryPolicy
metadata: {namespace: store, name: web}
spec:
  targetRefs: [{group: "", kind: Service, name: web}]
  accessLog: {}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: store, name: web}
spec:
  parentRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: web}]
  rules: [{timeouts: {request: 5s}, backendRefs: [{name: web, port: 80}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {namespace: store, name: web}
spec:
  parentRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: web}]
  rules: [{backendRefs: [{name: web, port: 80}]}]
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {namespace: store, name: from-shop}
spec:
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}]
  to: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: web}]
---
# A grant is stored only while a route needs it.
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: front}
spec:
  parentRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: front}]
  rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, namespace: store, name: web, port: 80}]}]
---
apiVersion: v1
kind: Service
metadata: {namespace: shop, name: front}
spec:
  ports: [{name: http, port: 80, appProtocol: http}]
---
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceExport
metadata: {namespace: shop, name: front}
