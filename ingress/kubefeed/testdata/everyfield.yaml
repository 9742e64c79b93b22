# Valid objects in the namespace shop that together use every supported field of the Gateway API.
- kind: GatewayClass
  name: federator
  spec:
    controllerName: federator.dev/gateway
    parametersRef: {group: "", kind: ConfigMap, namespace: shop, name: ca}
- kind: Gateway
  name: edge
  spec:
    gatewayClassName: federator
    addresses: [{type: IPAddress, value: 192.0.2.1}]
    infrastructure: {parametersRef: {group: "", kind: ConfigMap, name: ca}}
    allowedListeners:
      namespaces: &selected
        from: Selector
        selector: {matchLabels: {team: a}, matchExpressions: [{key: team, operator: In, values: [a]}]}
    tls:
      backend: {clientCertificateRef: &certificate {group: "", kind: Secret, namespace: shop, name: tls}}
      frontend:
        default:
          validation: {mode: AllowValidOnly, caCertificateRefs: &authorities [{group: "", kind: ConfigMap, namespace: shop, name: ca}]}
        perPort: [{port: 8443, tls: {validation: {mode: AllowInsecureFallback, caCertificateRefs: *authorities}}}]
    listeners:
      - &https
        name: https
        protocol: HTTPS
        port: 443
        hostname: "*.example.com"
        tls: {mode: Terminate, certificateRefs: [*certificate]}
        allowedRoutes:
          namespaces: *selected
          kinds: [{group: gateway.networking.k8s.io, kind: HTTPRoute}, {kind: GRPCRoute}]
      - {name: tls, protocol: TLS, port: 444, tls: {mode: Passthrough}}
      - {name: tcp, protocol: TCP, port: 445}
- kind: ListenerSet
  name: more
  spec:
    parentRef: {group: gateway.networking.k8s.io, kind: Gateway, namespace: shop, name: edge}
    listeners: [{<<: *https, port: 8443}]
- kind: HTTPRoute
  name: web
  spec:
    parentRefs:
      - &parent {group: gateway.networking.k8s.io, kind: Gateway, namespace: shop, name: edge, sectionName: https, port: 443}
      - {kind: ListenerSet, name: more}
    hostnames: [www.example.com]
    rules:
      - name: all
        matches:
          - path: {type: PathPrefix, value: /a}
            method: GET
            headers: &conditions [{type: Exact, name: a, value: b}]
            queryParams: *conditions
        timeouts: {request: 9s, backendRequest: 3s}
        retry: {attempts: 2, backoff: 1s, codes: [503]}
        filters:
          - &request
            type: RequestHeaderModifier
            requestHeaderModifier: &headers {set: [{name: a, value: b}], add: [{name: c, value: d}], remove: [e]}
          - &response {type: ResponseHeaderModifier, responseHeaderModifier: *headers}
          - &mirror
            type: RequestMirror
            requestMirror: {backendRef: &backend {group: "", kind: Service, namespace: shop, name: web, port: 80}, percent: 10}
          - &fraction {type: RequestMirror, requestMirror: {backendRef: *backend, fraction: {numerator: 8, denominator: 400}}}
          - &rewrite
            type: URLRewrite
            urlRewrite: {hostname: a.example, path: &prefix {type: ReplacePrefixMatch, replacePrefixMatch: /b}}
          - type: CORS
            cors:
              allowOrigins: ["https://a.example"]
              allowMethods: [GET]
              allowHeaders: [a]
              exposeHeaders: [b]
              allowCredentials: true
              maxAge: 60
          - type: ExternalAuth
            externalAuth:
              protocol: HTTP
              backendRef: *backend
              http: {path: /auth, allowedHeaders: [a], allowedResponseHeaders: [b]}
              forwardBody: {maxSize: 100}
        backendRefs: [{<<: *backend, weight: 2, filters: [*request, *response]}, *backend]
      - matches: [{path: {type: PathPrefix, value: /old}}]
        filters:
          - type: RequestRedirect
            requestRedirect: {scheme: https, hostname: a.example, port: 443, statusCode: 301, path: *prefix}
      - matches: [{path: {type: PathPrefix, value: /grpc}}]
        filters: [{type: ExternalAuth, externalAuth: {protocol: GRPC, backendRef: *backend, grpc: {allowedHeaders: [a]}}}]
        backendRefs: [{name: web, namespace: other-team, port: 80}]
- kind: GRPCRoute
  name: api
  spec:
    parentRefs: [*parent]
    hostnames: [api.example.com]
    rules:
      - name: all
        matches: [{method: {type: Exact, service: a.B, method: C}, headers: *conditions}]
        filters: [*request, *response, *mirror, *fraction]
        backendRefs: [{<<: *backend, weight: 2, filters: [*request, *response]}, *backend]
- kind: TLSRoute
  name: tls
  spec:
    parentRefs: [{<<: *parent, sectionName: tls, port: 444}]
    hostnames: [db.example.com]
    rules: &stream [{backendRefs: [{<<: *backend, weight: 2}, *backend]}]
- kind: TCPRoute
  name: tcp
  spec:
    parentRefs: [{<<: *parent, sectionName: tcp, port: 445}]
    rules: *stream
- kind: ReferenceGrant
  namespace: other-team
  name: shop
  spec:
    from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}]
    to: [{group: "", kind: Service, name: web}]
- kind: BackendTLSPolicy
  name: web
  spec:
    targetRefs: [{group: "", kind: Service, name: web, sectionName: http}]
    validation:
      hostname: web.example
      caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}]
      subjectAltNames: [{type: Hostname, hostname: web.example}, {type: URI, uri: "spiffe://example/web"}]
