# Subsets, a test by header, a mirror, retries, and the policies of subsets and ports.
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec:
  selector: {app: cart}
  ports:
    - {name: http, port: 80, targetPort: 8080}
    - {name: http-admin, port: 81, targetPort: admin}
    - {name: tcp-sync, port: 7000}
---
apiVersion: networking.istio.io/v1beta1
kind: DestinationRule
metadata: {name: cart, namespace: shop}
spec:
  host: cart
  trafficPolicy:
    tls: {mode: ISTIO_MUTUAL}
    connectionPool:
      tcp: {maxConnections: 50}
      http: {http1MaxPendingRequests: 10, http2MaxRequests: 100, maxRequestsPerConnection: 1, maxRetries: 4}
    outlierDetection: {consecutive5xxErrors: 3, interval: 5s, baseEjectionTime: 1m}
    portLevelSettings:
      - port: {number: 81}
        loadBalancer: {simple: ROUND_ROBIN, warmup: {duration: 30s}}
  subsets:
    - name: stable
      labels: {version: v1}
    - name: next
      labels: {version: v2}
    - name: sticky
      labels: {version: v3}
      trafficPolicy:
        loadBalancer:
          consistentHash:
            httpCookie: {name: session, ttl: 1h, path: /cart}
---
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata: {name: cart, namespace: shop}
spec:
  hosts: [cart.shop.svc.cluster.local]
  http:
    - name: testers
      match:
        - port: 80
          headers: {x-group: {exact: testers}}
      route: [{destination: {host: cart, subset: sticky}}]
    - match: [{port: 80}]
      route:
        - {destination: {host: cart, subset: stable}, weight: 90}
        - destination: {host: cart, subset: next}
          weight: 10
          headers: {response: {set: {x-version: next}}}
      mirror: {host: cart, subset: sticky}
      mirrorPercentage: {value: 12.5}
      timeout: 3s
      retries: {attempts: 3, perTryTimeout: 0.5s, retryOn: "gateway-error,connect-failure,unavailable,429", backoff: 50ms}
  tcp:
    - match: [{port: 7000}]
      route: [{destination: {host: cart, subset: stable}}]
