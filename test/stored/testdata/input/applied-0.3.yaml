apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {namespace: shop, name: checkout}
spec:
  service: checkout
  regionOrder: [east, west]
  overprovisioningPercent: 120
  panicThresholdPercent: 0
  ramp: 1s
---
apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {namespace: shop, name: ledger}
spec:
  service: ledger
  failoverRegions: [west, east]
  safety: {minRegions: 2, gates: [till]}
---
apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {namespace: shop, name: deleted}
spec: {service: deleted, ramp: 5s}
---
apiVersion: federator.dev/v1alpha1
kind: ExportRule
metadata: {name: payments}
spec:
  services: [payments/*]
  clusters: [west-1, region:east]
---
apiVersion: federator.dev/v1alpha1
kind: DrillSchedule
metadata: {name: tuesdays}
spec:
  days: [tue]
  at: ["10:00"]
  blocked: [{from: "22:00", to: "06:00"}]
  suspend: true
  kind: evacuate
  scope: {region: west, service: shop/checkout}
  shape: {ramp: 2m, hold: 10m, return: 2m}
  objective: 5s
  alarms:
    - {name: errors, prometheus: "http://127.0.0.1:9", query: "sum(rate(errors[1m]))", max: 0.5}
---
apiVersion: federator.dev/v1alpha1
kind: StaticService
metadata: {namespace: shop, name: catalog}
spec:
  ports: [{name: http, port: 8080}]
  endpoints: [{address: 192.0.2.11, zone: a, weight: 2}]
---
apiVersion: federator.dev/v1alpha1
kind: AccessPolicy
metadata: {namespace: billing, name: default-deny}
spec: {defaultDeny: true, dryRun: true}
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {namespace: shop, name: flaky}
spec:
  targetRefs: [{kind: Service, name: flaky}]
  errorFailover: {minRequests: 5, window: 5s, pause: 1h}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: cart}
spec:
  parentRefs: [{group: "", kind: Service, name: cart}]
  rules:
    - matches: [{path: {type: PathPrefix, value: /new}}]
      timeouts: {request: 5s}
      backendRefs:
        - {name: cart, port: 8080, weight: 90}
        - {name: checkout, port: 8080, weight: 10}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {namespace: shop, name: catalog}
spec:
  parentRefs: [{group: "", kind: Service, name: catalog}]
  rules:
    - matches: [{method: {service: shop.v1.Catalog, method: List}}]
      backendRefs: [{name: catalog, port: 8080}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: ReferenceGrant
metadata: {namespace: staging, name: from-shop}
spec:
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}]
  to: [{group: "", kind: Service, name: checkout}]
---
apiVersion: federator.dev/v1alpha1
kind: TelemetryPolicy
metadata: {namespace: shop, name: cart}
spec:
  targetRefs: [{kind: Service, name: cart}]
  accessLog: {}
  tracing:
    samplingPercentage: 5
    collector: {service: "otel.monitoring:4317"}
