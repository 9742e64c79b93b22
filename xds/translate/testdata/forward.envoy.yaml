listeners:
  - name: forward/127.0.0.1:5432
    address: {socket_address: {address: 127.0.0.1, port_value: 5432}}
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: db.shop:5432
              cluster: db.shop:5432
              idle_timeout: 0s
              max_connect_attempts: 6
              check_drain_close: true
        name: federator
      - filter_chain_match: {destination_port: 5432}
        filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: db.shop:5432
              cluster: db.shop:5432
              idle_timeout: 0s
              access_log:
                - name: telemetry
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/frontend
                        destination_region: '%UPSTREAM_METADATA(federator:region)%'
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        protocol: TCP
                        service: shop/db
                        side: client
                        source_region: west
                        time: '%START_TIME%'
                        upstream: '%UPSTREAM_HOST%'
              max_connect_attempts: 6
              check_drain_close: true
        name: observed
    enable_reuse_port: false
  - name: forward/127.0.0.1:6379
    address: {socket_address: {address: 127.0.0.1, port_value: 6379}}
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: unknown
              cluster: unknown
              idle_timeout: 0s
              max_connect_attempts: 6
              check_drain_close: true
        name: federator
    enable_reuse_port: false
clusters:
  - name: db.shop:5432
    type: EDS
    eds_cluster_config: {eds_config: {ads: {}, resource_api_version: V3}}
    connect_timeout: 1.800s
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        common_http_protocol_options:
          idle_timeout: 300s
          max_connection_duration: 60s
          max_headers_count: 10000
          max_response_headers_kb: 1024
        use_downstream_protocol_config:
          http_protocol_options:
            header_key_format:
              stateful_formatter:
                name: preserve_case
                typed_config:
                  '@type': envoy.extensions.http.header_formatters.preserve_case.v3.PreserveCaseFormatterConfig
                  forward_reason_phrase: true
            enable_trailers: true
          http2_protocol_options:
            connection_keepalive: {interval: 300s, timeout: 20s}
            max_header_field_size_kb: 256
    outlier_detection:
      interval: 2s
      base_ejection_time: 4s
      max_ejection_percent: 100
      enforcing_consecutive_5xx: 0
      enforcing_success_rate: 0
      split_external_local_origin_errors: true
      consecutive_local_origin_failure: 2
      enforcing_local_origin_success_rate: 0
      max_ejection_time: 30s
    common_lb_config:
      healthy_panic_threshold: {value: 1}
      locality_weighted_lb_config: {}
      update_merge_window: 0s
    transport_socket:
      name: envoy.transport_sockets.tls
      typed_config:
        '@type': envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
        common_tls_context:
          tls_params: {tls_maximum_protocol_version: TLSv1_3}
          tls_certificate_sds_secret_configs:
            - name: svid
              sds_config: {path_config_source: {path: /run/svid/envoy-svid.json}}
          combined_validation_context:
            default_validation_context:
              match_typed_subject_alt_names: [{san_type: URI, matcher: {exact: 'spiffe://acme.example/ns/shop/sa/db'}}]
            validation_context_sds_secret_config:
              name: bundle
              sds_config: {path_config_source: {path: /run/svid/envoy-bundle.json}}
        max_session_keys: 0
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
    lrs_server: {self: {}}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
endpoints:
  - cluster_name: db.shop:5432
    endpoints:
      - locality: {region: west, zone: a, sub_zone: west-1}
        lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.1.0.31, port_value: 5432}}}
            health_status: HEALTHY
            metadata: {filter_metadata: {federator: {region: west}}}
        load_balancing_weight: 1000000
