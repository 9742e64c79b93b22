# Mesh-wide strict mTLS with an exception, and authorization by callers, paths and ports.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Service
    metadata: {name: orders, namespace: shop}
    spec:
      selector: {app: orders}
      ports: [{name: http, port: 80, targetPort: 8080}, {name: tcp, port: 7000}, {name: http-metrics, port: 90, targetPort: metrics}]
  - apiVersion: v1
    kind: Service
    metadata: {name: web, namespace: shop}
    spec:
      selector: {app: web}
      ports: [{name: http, port: 80}]
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: orders, namespace: shop}
    spec:
      template:
        metadata: {labels: {app: orders, tier: data}}
        spec:
          containers: [{name: app, ports: [{name: metrics, containerPort: 9090}]}]
---
apiVersion: security.istio.io/v1beta1
kind: PeerAuthentication
metadata: {name: default, namespace: istio-system}
spec:
  mtls: {mode: STRICT}
---
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata: {name: metrics, namespace: shop}
spec:
  selector: {matchLabels: {app: orders}}
  portLevelMtls:
    9090: {mode: PERMISSIVE}
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata: {name: no-sandbox, namespace: istio-system}
spec:
  action: DENY
  rules:
    - from: [{source: {namespaces: [sandbox], notPrincipals: [cluster.local/ns/sandbox/sa/tester]}}]
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata: {name: orders, namespace: shop}
spec:
  selector: {matchLabels: {app: orders, tier: data}}
  rules:
    - from:
        - source: {principals: [cluster.local/ns/istio-system/sa/istio-ingressgateway-service-account]}
        - source: {serviceAccounts: [web]}
      to: [{operation: {methods: [GET], paths: [/orders/*, "/users/{*}/orders", /report*]}}]
    - to: [{operation: {ports: ["9090"]}}]
    - when: [{key: "request.headers[x-role]", values: [admin]}]
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata:
  name: no-deletes
  namespace: shop
  annotations: {istio.io/dry-run: "true"}
spec:
  action: DENY
  targetRefs: [{kind: Service, group: "", name: orders}]
  rules:
    - to: [{operation: {methods: [DELETE]}}]
