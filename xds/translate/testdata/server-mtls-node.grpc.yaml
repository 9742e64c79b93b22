listeners:
  - name: server/10.1.0.11:8080
    address: {socket_address: {address: 10.1.0.11, port_value: 8080}}
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: server
              rds:
                config_source: {ads: {}, resource_api_version: V3}
                route_config_name: server/10.1.0.11:8080
              http_filters:
                - name: callers
                  typed_config:
                    '@type': envoy.extensions.filters.http.rbac.v3.RBAC
                    rules:
                      policies:
                        spiffe://acme.example/ns/billing/sa/*:
                          permissions: [{any: true}]
                          principals:
                            - authenticated: {principal_name: {prefix: 'spiffe://acme.example/ns/billing/sa/'}}
                        spiffe://acme.example/ns/shop/sa/frontend:
                          permissions: [{any: true}]
                          principals:
                            - authenticated: {principal_name: {exact: 'spiffe://acme.example/ns/shop/sa/frontend'}}
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
        transport_socket:
          name: envoy.transport_sockets.tls
          typed_config:
            '@type': envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
            common_tls_context:
              tls_certificate_provider_instance: {instance_name: svid}
              validation_context: {ca_certificate_provider_instance: {instance_name: svid}}
            require_client_certificate: true
        name: federator
    traffic_direction: INBOUND
routes:
  - name: server/10.1.0.11:8080
    virtual_hosts:
      - name: server/10.1.0.11:8080
        domains: ['*']
        routes:
          - match: {prefix: /}
            non_forwarding_action: {}
            typed_per_filter_config:
              callers:
                '@type': envoy.extensions.filters.http.rbac.v3.RBACPerRoute
                rbac:
                  rules:
                    policies:
                      spiffe://acme.example/ns/billing/sa/*:
                        permissions: [{any: true}]
                        principals:
                          - authenticated: {principal_name: {prefix: 'spiffe://acme.example/ns/billing/sa/'}}
                      spiffe://acme.example/ns/shop/sa/frontend:
                        permissions: [{any: true}]
                        principals:
                          - authenticated: {principal_name: {exact: 'spiffe://acme.example/ns/shop/sa/frontend'}}
