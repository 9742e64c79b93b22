listeners:
  - name: checkout.shop
    api_listener:
      api_listener:
        '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
        stat_prefix: client
        route_config:
          name: checkout.shop
          virtual_hosts:
            - name: checkout.shop
              domains: ['*']
              routes:
                - name: rule 1 of httproute/shop/checkout
                  match: {prefix: /}
                  route:
                    weighted_clusters:
                      clusters:
                        - name: checkout.shop:8080/split-to-checkout.shop/mtls-bf9d40ca0c62ce07
                          weight: 90000000
                        - name: checkout.shop:8080/split-to-checkout-v2.shop/mtls-bf9d40ca0c62ce07
                          weight: 10000000
        http_filters:
          - name: router
            typed_config:
              '@type': envoy.extensions.filters.http.router.v3.Router
              suppress_envoy_headers: true
clusters:
  - name: checkout.shop:8080/split-to-checkout-v2.shop/mtls-bf9d40ca0c62ce07
    type: EDS
    eds_cluster_config:
      eds_config: {ads: {}, resource_api_version: V3}
      service_name: checkout.shop:8080/split-to-checkout-v2.shop
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    transport_socket:
      name: envoy.transport_sockets.tls
      typed_config:
        '@type': envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
        common_tls_context:
          tls_certificate_provider_instance: {instance_name: svid}
          validation_context:
            ca_certificate_provider_instance: {instance_name: svid}
            match_typed_subject_alt_names:
              - {san_type: URI, matcher: {exact: 'spiffe://acme.example/ns/shop/sa/checkout'}}
              - san_type: URI
                matcher: {exact: 'spiffe://acme.example/ns/shop/sa/checkout-v2'}
            match_subject_alt_names:
              - {exact: 'spiffe://acme.example/ns/shop/sa/checkout'}
              - {exact: 'spiffe://acme.example/ns/shop/sa/checkout-v2'}
    lrs_server: {self: {}}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
  - name: checkout.shop:8080/split-to-checkout.shop/mtls-bf9d40ca0c62ce07
    type: EDS
    eds_cluster_config:
      eds_config: {ads: {}, resource_api_version: V3}
      service_name: checkout.shop:8080/split-to-checkout.shop
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    transport_socket:
      name: envoy.transport_sockets.tls
      typed_config:
        '@type': envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
        common_tls_context:
          tls_certificate_provider_instance: {instance_name: svid}
          validation_context:
            ca_certificate_provider_instance: {instance_name: svid}
            match_typed_subject_alt_names:
              - {san_type: URI, matcher: {exact: 'spiffe://acme.example/ns/shop/sa/checkout'}}
              - san_type: URI
                matcher: {exact: 'spiffe://acme.example/ns/shop/sa/checkout-v2'}
            match_subject_alt_names:
              - {exact: 'spiffe://acme.example/ns/shop/sa/checkout'}
              - {exact: 'spiffe://acme.example/ns/shop/sa/checkout-v2'}
    lrs_server: {self: {}}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
endpoints:
  - cluster_name: checkout.shop:8080/split-to-checkout-v2.shop
    endpoints:
      - locality: {region: west, zone: a, sub_zone: west-1@shop/checkout-v2}
        lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.1.0.21, port_value: 8080}}}
            health_status: HEALTHY
        load_balancing_weight: 1000000
      - locality: {region: west, zone: a, sub_zone: west-1}
        lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.1.0.11, port_value: 8080}}}
            health_status: HEALTHY
          - endpoint: {address: {socket_address: {address: 10.1.0.12, port_value: 8080}}}
            health_status: HEALTHY
        load_balancing_weight: 1000
        priority: 1
      - locality: {region: east, zone: a, sub_zone: east-1}
        lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.2.0.11, port_value: 8080}}}
            health_status: HEALTHY
        load_balancing_weight: 1000
        priority: 2
    policy: {overprovisioning_factor: 1000000}
  - cluster_name: checkout.shop:8080/split-to-checkout.shop
    endpoints:
      - locality: {region: west, zone: a, sub_zone: west-1}
        lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.1.0.11, port_value: 8080}}}
            health_status: HEALTHY
          - endpoint: {address: {socket_address: {address: 10.1.0.12, port_value: 8080}}}
            health_status: HEALTHY
        load_balancing_weight: 1000000
      - locality: {region: east, zone: a, sub_zone: east-1}
        lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.2.0.11, port_value: 8080}}}
            health_status: HEALTHY
        load_balancing_weight: 1000
        priority: 1
      - locality: {region: west, zone: a, sub_zone: west-1@shop/checkout-v2}
        lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.1.0.21, port_value: 8080}}}
            health_status: HEALTHY
        load_balancing_weight: 1000
        priority: 2
    policy: {overprovisioning_factor: 1000000}
