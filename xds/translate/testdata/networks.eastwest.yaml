listeners:
  - name: lane/10240
    address: {socket_address: {address: 10.1.0.9, port_value: 10240}}
    additional_addresses: [{address: {socket_address: {address: 10.1.0.9, port_value: 10241}}}]
    stat_prefix: lane
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: lane
              cluster: tunnel_east
              idle_timeout: 0s
              tunneling_config:
                hostname: checkout.shop.east-1.export:8080
                headers_to_add:
                  - {header: {key: federator-slot, value: "1"}}
                  - {header: {key: federator-received, value: '%BYTES_RECEIVED%'}}
              max_early_data_bytes: 1
        name: federator
    drain_type: MODIFY_ONLY
    enable_reuse_port: false
    max_connections_to_accept_per_socket_event: 2
    tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
  - name: probe
    address: {socket_address: {address: 10.1.0.9, port_value: 7446}}
    stat_prefix: probe
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: probe
              rds: {config_source: {ads: {}, resource_api_version: V3}, route_config_name: probe}
              http_filters:
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
              http2_protocol_options:
                max_concurrent_streams: 512
                initial_stream_window_size: 4194304
                initial_connection_window_size: 1073741824
                max_outbound_frames: 1048576
                max_outbound_control_frames: 1048576
                override_stream_error_on_invalid_http_message: true
                connection_keepalive: {interval: 10s, timeout: 20s}
                stream_reset_burst: "1048576"
                stream_reset_rate: "1048576"
              stream_idle_timeout: 0s
              request_headers_timeout: 60s
              generate_request_id: false
              upgrade_configs: [{upgrade_type: CONNECT}]
        transport_socket:
          name: envoy.transport_sockets.tls
          typed_config:
            '@type': envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
            common_tls_context:
              tls_params: {tls_maximum_protocol_version: TLSv1_3}
              tls_certificate_sds_secret_configs:
                - name: svid
                  sds_config: {path_config_source: {path: /run/svid/envoy-svid.json}}
              combined_validation_context:
                default_validation_context:
                  match_typed_subject_alt_names: [{san_type: URI, matcher: {prefix: 'spiffe://acme.example/federator/'}}]
                validation_context_sds_secret_config:
                  name: bundle
                  sds_config: {path_config_source: {path: /run/svid/envoy-bundle.json}}
              alpn_protocols: [h2, http/1.1]
            require_client_certificate: true
            disable_stateless_session_resumption: true
            disable_stateful_session_resumption: true
        transport_socket_connect_timeout: 10s
        name: federator
    drain_type: MODIFY_ONLY
    enable_reuse_port: false
  - name: relay/east/1
    address: {pipe: {path: '@federator/relay/5b741e95d7d17530'}}
    stat_prefix: relay
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              codec_type: HTTP2
              stat_prefix: relay
              route_config:
                name: relay/east/1
                virtual_hosts:
                  - name: relay/east/1
                    domains: ['*']
                    routes:
                      - {match: {connect_matcher: {}}, route: {cluster: tunnel_east/relay, timeout: 0s}}
                validate_clusters: false
              http_filters:
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
              http2_protocol_options:
                max_concurrent_streams: 256
                initial_stream_window_size: 131072
                initial_connection_window_size: 1073741824
                max_outbound_frames: 1048576
                max_outbound_control_frames: 1048576
                override_stream_error_on_invalid_http_message: true
                stream_reset_burst: "1048576"
                stream_reset_rate: "1048576"
              stream_idle_timeout: 0s
              delayed_close_timeout: 0s
              generate_request_id: false
              upgrade_configs: [{upgrade_type: CONNECT}]
        name: federator
    drain_type: MODIFY_ONLY
    enable_reuse_port: false
    max_connections_to_accept_per_socket_event: 2
  - name: relay/east/2
    address: {pipe: {path: '@federator/relay/a01a72a0fa9924aa'}}
    stat_prefix: relay
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              codec_type: HTTP2
              stat_prefix: relay
              route_config:
                name: relay/east/2
                virtual_hosts:
                  - name: relay/east/2
                    domains: ['*']
                    routes:
                      - match: {connect_matcher: {}}
                        route:
                          cluster: tunnel_east/attempts
                          timeout: 0s
                          retry_policy:
                            retry_on: 5xx,retriable-status-codes
                            num_retries: 5
                            retriable_status_codes: [403, 404]
                            retry_back_off: {base_interval: 0.001s}
                    include_request_attempt_count: true
                validate_clusters: false
              http_filters:
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
                    upstream_http_filters:
                      - name: federator-attempt
                        typed_config:
                          '@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
                          mutations:
                            request_mutations:
                              - append:
                                  header: {key: federator-attempt, value: '%REQ(x-envoy-attempt-count)%'}
                                  append_action: OVERWRITE_IF_EXISTS_OR_ADD
                      - name: codec
                        typed_config: {'@type': envoy.extensions.filters.http.upstream_codec.v3.UpstreamCodec}
              http2_protocol_options:
                max_concurrent_streams: 256
                initial_stream_window_size: 131072
                initial_connection_window_size: 1073741824
                max_outbound_frames: 1048576
                max_outbound_control_frames: 1048576
                override_stream_error_on_invalid_http_message: true
                stream_reset_burst: "1048576"
                stream_reset_rate: "1048576"
              stream_idle_timeout: 0s
              delayed_close_timeout: 0s
              generate_request_id: false
              upgrade_configs: [{upgrade_type: CONNECT}]
        name: federator
    drain_type: MODIFY_ONLY
    enable_reuse_port: false
    max_connections_to_accept_per_socket_event: 2
  - name: relay/east/2/internal
    stat_prefix: relay
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              codec_type: HTTP2
              stat_prefix: relay
              route_config:
                name: relay/east/2
                virtual_hosts:
                  - name: relay/east/2
                    domains: ['*']
                    routes:
                      - match: {connect_matcher: {}}
                        route:
                          cluster: tunnel_east/attempts
                          timeout: 0s
                          retry_policy:
                            retry_on: 5xx,retriable-status-codes
                            num_retries: 5
                            retriable_status_codes: [403, 404]
                            retry_back_off: {base_interval: 0.001s}
                    include_request_attempt_count: true
                validate_clusters: false
              http_filters:
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
                    upstream_http_filters:
                      - name: federator-attempt
                        typed_config:
                          '@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
                          mutations:
                            request_mutations:
                              - append:
                                  header: {key: federator-attempt, value: '%REQ(x-envoy-attempt-count)%'}
                                  append_action: OVERWRITE_IF_EXISTS_OR_ADD
                      - name: codec
                        typed_config: {'@type': envoy.extensions.filters.http.upstream_codec.v3.UpstreamCodec}
              http2_protocol_options:
                max_concurrent_streams: 256
                initial_stream_window_size: 131072
                initial_connection_window_size: 1073741824
                max_outbound_frames: 1048576
                max_outbound_control_frames: 1048576
                override_stream_error_on_invalid_http_message: true
                stream_reset_burst: "1048576"
                stream_reset_rate: "1048576"
              stream_idle_timeout: 0s
              delayed_close_timeout: 0s
              generate_request_id: false
              upgrade_configs: [{upgrade_type: CONNECT}]
        name: federator
    per_connection_buffer_limit_bytes: 1048576
    drain_type: MODIFY_ONLY
    internal_listener: {}
  - name: status
    address: {socket_address: {address: 10.1.0.9, port_value: 7447}}
    stat_prefix: status
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: status
              route_config:
                name: status
                virtual_hosts:
                  - name: status
                    domains: ['*']
                    routes:
                      - match:
                          path: /ready
                          runtime_fraction: {default_value: {}, runtime_key: federator.draining}
                          headers: [{name: ':method', string_match: {exact: GET}}]
                        direct_response: {status: 503, body: {inline_string: "federator: draining\n"}}
                      - match: {path: /ready, headers: [{name: ':method', string_match: {exact: GET}}]}
                        direct_response: {status: 200, body: {inline_string: "federator: ready\n"}}
                      - match:
                          path: /stats/prometheus
                          headers: [{name: ':method', string_match: {exact: GET}}]
                        route: {cluster: admin}
                      - match: {prefix: /}
                        direct_response:
                          status: 404
                          body:
                            inline_string: |
                              federator: this port serves only GET /ready and GET /stats/prometheus
              http_filters:
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
              common_http_protocol_options: {idle_timeout: 300s}
              http_protocol_options: {accept_http_10: true, default_host_for_http_10: status}
              request_headers_timeout: 60s
        name: federator
    drain_type: MODIFY_ONLY
    enable_reuse_port: false
    bypass_overload_manager: true
  - name: tunnel
    address: {socket_address: {address: 10.1.0.9, port_value: 7445}}
    stat_prefix: tunnel
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: tunnel
              rds: {config_source: {ads: {}, resource_api_version: V3}, route_config_name: tunnel}
              http_filters:
                - name: callers
                  typed_config: {'@type': envoy.extensions.filters.http.rbac.v3.RBAC, rules: {}}
                - name: slot
                  typed_config:
                    '@type': envoy.extensions.filters.http.header_to_metadata.v3.Config
                    request_rules:
                      - header: federator-slot
                        on_header_present: {metadata_namespace: envoy.lb, key: slot}
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
              http2_protocol_options:
                max_concurrent_streams: 512
                initial_stream_window_size: 4194304
                initial_connection_window_size: 1073741824
                max_outbound_frames: 1048576
                max_outbound_control_frames: 1048576
                override_stream_error_on_invalid_http_message: true
                connection_keepalive: {interval: 10s, timeout: 20s}
                stream_reset_burst: "1048576"
                stream_reset_rate: "1048576"
              stream_idle_timeout: 0s
              request_headers_timeout: 60s
              generate_request_id: false
              upgrade_configs: [{upgrade_type: CONNECT}]
        transport_socket:
          name: envoy.transport_sockets.tls
          typed_config:
            '@type': envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
            common_tls_context:
              tls_params: {tls_maximum_protocol_version: TLSv1_3}
              tls_certificate_sds_secret_configs:
                - name: svid
                  sds_config: {path_config_source: {path: /run/svid/envoy-svid.json}}
              combined_validation_context:
                default_validation_context:
                  match_typed_subject_alt_names:
                    - san_type: URI
                      matcher: {safe_regex: {regex: 'spiffe://\Qacme.example\E/ns/[^/]+/sa/federator-gateway'}}
                validation_context_sds_secret_config:
                  name: bundle
                  sds_config: {path_config_source: {path: /run/svid/envoy-bundle.json}}
              alpn_protocols: [h2, http/1.1]
            require_client_certificate: true
            disable_stateless_session_resumption: true
            disable_stateful_session_resumption: true
        transport_socket_connect_timeout: 10s
        name: federator
      - filter_chain_match: {destination_port: 7445}
        filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: tunnel
              rds: {config_source: {ads: {}, resource_api_version: V3}, route_config_name: tunnel}
              http_filters:
                - name: callers
                  typed_config: {'@type': envoy.extensions.filters.http.rbac.v3.RBAC, rules: {}}
                - name: slot
                  typed_config:
                    '@type': envoy.extensions.filters.http.header_to_metadata.v3.Config
                    request_rules:
                      - header: federator-slot
                        on_header_present: {metadata_namespace: envoy.lb, key: slot}
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
              http2_protocol_options:
                max_concurrent_streams: 512
                initial_stream_window_size: 4194304
                initial_connection_window_size: 1073741824
                max_outbound_frames: 1048576
                max_outbound_control_frames: 1048576
                override_stream_error_on_invalid_http_message: true
                connection_keepalive: {interval: 10s, timeout: 120s}
                stream_reset_burst: "1048576"
                stream_reset_rate: "1048576"
              stream_idle_timeout: 0s
              request_headers_timeout: 60s
              delayed_close_timeout: 0s
              generate_request_id: false
              upgrade_configs: [{upgrade_type: CONNECT}]
        transport_socket:
          name: envoy.transport_sockets.tls
          typed_config:
            '@type': envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
            common_tls_context:
              tls_params: {tls_maximum_protocol_version: TLSv1_3}
              tls_certificate_sds_secret_configs:
                - name: svid
                  sds_config: {path_config_source: {path: /run/svid/envoy-svid.json}}
              combined_validation_context:
                default_validation_context:
                  match_typed_subject_alt_names:
                    - san_type: URI
                      matcher: {safe_regex: {regex: 'spiffe://\Qacme.example\E/ns/[^/]+/sa/federator-gateway'}}
                validation_context_sds_secret_config:
                  name: bundle
                  sds_config: {path_config_source: {path: /run/svid/envoy-bundle.json}}
              alpn_protocols: [h2, http/1.1]
            require_client_certificate: true
            disable_stateless_session_resumption: true
            disable_stateful_session_resumption: true
        transport_socket_connect_timeout: 10s
        name: tunnel
    connection_balance_config: {exact_balance: {}}
    enable_reuse_port: false
    max_connections_to_accept_per_socket_event: 2
routes:
  - name: probe
    virtual_hosts:
      - name: probe
        domains: ['*']
        routes:
          - match:
              path: /ready
              runtime_fraction: {default_value: {}, runtime_key: federator.draining}
              headers: [{name: ':method', string_match: {exact: GET}}]
            direct_response: {status: 503, body: {inline_string: "federator: draining\n"}}
          - match: {path: /ready, headers: [{name: ':method', string_match: {exact: GET}}]}
            direct_response: {status: 200, body: {inline_string: "federator: ready\n"}}
          - match:
              connect_matcher: {}
              headers: [{name: federator-region, string_match: {exact: east}}]
            route:
              cluster: tunnel_east/probes
              timeout: 0s
              retry_policy:
                retry_on: connect-failure,refused-stream,reset
                num_retries: 5
                retry_host_predicate:
                  - name: hosts
                    typed_config: {'@type': envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
                host_selection_retry_max_attempts: "6"
          - match: {connect_matcher: {}}
            direct_response:
              status: 404
              body:
                inline_string: |
                  federator: expected a region of another network in the header federator-region
  - name: tunnel
    virtual_hosts:
      - name: tunnel
        domains: ['*']
        routes:
          - match:
              path: /ready
              runtime_fraction: {default_value: {}, runtime_key: federator.draining}
              headers: [{name: ':method', string_match: {exact: GET}}]
            direct_response: {status: 200, body: {inline_string: "federator: draining\n"}}
            response_headers_to_add: [{header: {key: x-envoy-degraded, value: "true"}}]
          - match: {path: /ready, headers: [{name: ':method', string_match: {exact: GET}}]}
            direct_response: {status: 200, body: {inline_string: "federator: ready\n"}}
          - match:
              connect_matcher: {}
              headers:
                - {name: ':authority', string_match: {exact: 'path.federator:1'}}
                - {name: federator-region, string_match: {exact: west}}
            direct_response: {status: 200}
          - match:
              connect_matcher: {}
              runtime_fraction: {default_value: {}, runtime_key: federator.draining}
              headers: [{name: federator-attempt, range_match: {start: "1", end: "5"}}]
            direct_response: {status: 503, body: {inline_string: "federator: this gateway is draining\n"}}
          - match:
              connect_matcher: {}
              headers:
                - name: :authority
                  string_match: {safe_regex: {regex: '[a-z0-9.-]+\.export:[0-9]+'}}
            route:
              cluster_header: :authority
              cluster_not_found_response_code: NOT_FOUND
              timeout: 0s
              upgrade_configs: [{upgrade_type: CONNECT, connect_config: {}}]
          - match: {connect_matcher: {}}
            direct_response:
              status: 404
              body:
                inline_string: |
                  federator: this gateway leads only to the exported services of its own network
        typed_per_filter_config:
          callers:
            '@type': envoy.extensions.filters.http.rbac.v3.RBACPerRoute
            rbac:
              rules:
                policies:
                  spiffe://acme.example/nobody:
                    permissions: [{any: true}]
                    principals: [{authenticated: {principal_name: {exact: 'spiffe://acme.example/nobody'}}}]
clusters:
  - name: checkout-v2.shop.west-1.export:8080
    alt_stat_name: export
    type: EDS
    eds_cluster_config: {eds_config: {ads: {}, resource_api_version: V3}}
    connect_timeout: 1s
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    upstream_bind_config:
      socket_options: [{description: SO_LINGER, level: "1", name: "13", buf_value: AQAAAAAAAAA=}]
    lb_subset_config: {subset_selectors: [{keys: [slot]}], list_as_any: true}
    common_lb_config: {update_merge_window: 0s}
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
  - name: checkout.shop.west-1.export:8080
    alt_stat_name: export
    type: EDS
    eds_cluster_config: {eds_config: {ads: {}, resource_api_version: V3}}
    connect_timeout: 1s
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    upstream_bind_config:
      socket_options: [{description: SO_LINGER, level: "1", name: "13", buf_value: AQAAAAAAAAA=}]
    lb_subset_config: {subset_selectors: [{keys: [slot]}], list_as_any: true}
    common_lb_config: {update_merge_window: 0s}
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
  - name: db.shop.west-1.export:5432
    alt_stat_name: export
    type: EDS
    eds_cluster_config: {eds_config: {ads: {}, resource_api_version: V3}}
    connect_timeout: 1s
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    upstream_bind_config:
      socket_options: [{description: SO_LINGER, level: "1", name: "13", buf_value: AQAAAAAAAAA=}]
    lb_subset_config: {subset_selectors: [{keys: [slot]}], list_as_any: true}
    common_lb_config: {update_merge_window: 0s}
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
  - name: tunnel_east
    alt_stat_name: relay
    connect_timeout: 2s
    per_connection_buffer_limit_bytes: 65536
    load_assignment:
      cluster_name: tunnel_east
      endpoints:
        - lb_endpoints: [{endpoint: {address: {pipe: {path: '@federator/relay/5b741e95d7d17530'}}}}]
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        common_http_protocol_options: {max_requests_per_connection: 1}
        explicit_http_config:
          http2_protocol_options:
            max_concurrent_streams: 256
            initial_stream_window_size: 33554432
            initial_connection_window_size: 1073741824
            max_outbound_frames: 1048576
            max_outbound_control_frames: 1048576
            override_stream_error_on_invalid_http_message: true
            stream_reset_burst: "1048576"
            stream_reset_rate: "1048576"
  - name: tunnel_east/attempts
    alt_stat_name: relay
    cluster_type:
      name: envoy.clusters.composite
      typed_config:
        '@type': envoy.extensions.clusters.composite.v3.ClusterConfig
        clusters:
          - {name: tunnel_east/gateways}
          - {name: tunnel_east/gateways}
          - {name: tunnel_east/gateways}
          - {name: tunnel_east/gateways}
          - {name: tunnel_east/gateways}
          - {name: tunnel_east/gateways/patient}
    lb_policy: CLUSTER_PROVIDED
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
  - name: tunnel_east/gateways
    alt_stat_name: tunnel_east
    connect_timeout: 2s
    per_connection_buffer_limit_bytes: 131072
    load_assignment:
      cluster_name: tunnel_east/gateways
      endpoints: [{}]
      policy: {overprovisioning_factor: 51200}
    health_checks:
      - timeout: 2s
        interval: 2s
        unhealthy_threshold: 1
        healthy_threshold: 1
        http_health_check: {host: gateway, path: /ready, codec_client_type: HTTP2}
        no_traffic_interval: 2s
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 5000
          max_requests: 2147483647
          max_retries: 2147483647
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        common_http_protocol_options: {idle_timeout: 600s, max_requests_per_connection: 1}
        explicit_http_config:
          http2_protocol_options:
            max_concurrent_streams: 256
            initial_stream_window_size: 33554432
            initial_connection_window_size: 1073741824
            max_outbound_frames: 1048576
            max_outbound_control_frames: 1048576
            override_stream_error_on_invalid_http_message: true
            connection_keepalive: {interval: 5s, timeout: 20s}
            stream_reset_burst: "1048576"
            stream_reset_rate: "1048576"
    upstream_bind_config:
      socket_options: [{description: TCP_NOTSENT_LOWAT, level: "6", name: "25", int_value: "131072"}]
    common_lb_config: {healthy_panic_threshold: {value: 1}, update_merge_window: 0s}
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
              match_typed_subject_alt_names: [{san_type: URI, matcher: {exact: 'spiffe://acme.example/nobody'}}]
            validation_context_sds_secret_config:
              name: bundle
              sds_config: {path_config_source: {path: /run/svid/envoy-bundle.json}}
          alpn_protocols: [h2]
        max_session_keys: 0
    metadata: {filter_metadata: {federator: {generation: "0"}}}
    ignore_health_on_host_removal: true
    preconnect_policy: {per_upstream_preconnect_ratio: 1.01}
  - name: tunnel_east/gateways/patient
    alt_stat_name: tunnel_east
    connect_timeout: 120s
    per_connection_buffer_limit_bytes: 131072
    load_assignment:
      cluster_name: tunnel_east/gateways
      endpoints: [{}]
      policy: {overprovisioning_factor: 51200}
    health_checks:
      - timeout: 2s
        interval: 2s
        unhealthy_threshold: 1
        healthy_threshold: 1
        http_health_check: {host: gateway, path: /ready, codec_client_type: HTTP2}
        no_traffic_interval: 2s
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 5000
          max_requests: 2147483647
          max_retries: 2147483647
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        common_http_protocol_options: {idle_timeout: 600s, max_requests_per_connection: 1}
        explicit_http_config:
          http2_protocol_options:
            max_concurrent_streams: 256
            initial_stream_window_size: 33554432
            initial_connection_window_size: 1073741824
            max_outbound_frames: 1048576
            max_outbound_control_frames: 1048576
            override_stream_error_on_invalid_http_message: true
            connection_keepalive: {interval: 5s, timeout: 20s}
            stream_reset_burst: "1048576"
            stream_reset_rate: "1048576"
    upstream_bind_config:
      socket_options:
        - {description: TCP_NOTSENT_LOWAT, level: "6", name: "25", int_value: "131072"}
        - {description: TCP_SYNCNT, level: "6", name: "7", int_value: "3"}
    common_lb_config: {healthy_panic_threshold: {value: 1}, update_merge_window: 0s}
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
              match_typed_subject_alt_names: [{san_type: URI, matcher: {exact: 'spiffe://acme.example/nobody'}}]
            validation_context_sds_secret_config:
              name: bundle
              sds_config: {path_config_source: {path: /run/svid/envoy-bundle.json}}
          alpn_protocols: [h2]
        max_session_keys: 0
    metadata: {filter_metadata: {federator: {generation: "0"}}}
    ignore_health_on_host_removal: true
    preconnect_policy: {per_upstream_preconnect_ratio: 1.01}
  - name: tunnel_east/probes
    alt_stat_name: tunnel_east
    connect_timeout: 2s
    load_assignment:
      cluster_name: tunnel_east/probes
      endpoints: [{}]
      policy: {overprovisioning_factor: 51200}
    health_checks:
      - timeout: 2s
        interval: 2s
        unhealthy_threshold: 1
        healthy_threshold: 1
        http_health_check: {host: gateway, path: /ready, codec_client_type: HTTP2}
        no_traffic_interval: 2s
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        common_http_protocol_options: {max_connection_duration: 600s}
        explicit_http_config:
          http2_protocol_options:
            max_concurrent_streams: 256
            initial_stream_window_size: 33554432
            initial_connection_window_size: 1073741824
            max_outbound_frames: 1048576
            max_outbound_control_frames: 1048576
            override_stream_error_on_invalid_http_message: true
            connection_keepalive: {interval: 2s, timeout: 5s}
            stream_reset_burst: "1048576"
            stream_reset_rate: "1048576"
    common_lb_config: {healthy_panic_threshold: {value: 1}, update_merge_window: 0s}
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
              match_typed_subject_alt_names: [{san_type: URI, matcher: {exact: 'spiffe://acme.example/nobody'}}]
            validation_context_sds_secret_config:
              name: bundle
              sds_config: {path_config_source: {path: /run/svid/envoy-bundle.json}}
          alpn_protocols: [h2]
        max_session_keys: 0
    metadata: {filter_metadata: {federator: {generation: "0"}}}
    ignore_health_on_host_removal: true
  - name: tunnel_east/relay
    alt_stat_name: relay
    connect_timeout: 2s
    per_connection_buffer_limit_bytes: 1048576
    load_assignment:
      cluster_name: tunnel_east/relay
      endpoints:
        - lb_endpoints:
            - endpoint:
                address: {envoy_internal_address: {server_listener_name: relay/east/2/internal}}
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config:
          http2_protocol_options:
            max_concurrent_streams: 127
            initial_stream_window_size: 8388608
            initial_connection_window_size: 2147483647
            max_outbound_frames: 1048576
            max_outbound_control_frames: 1048576
            override_stream_error_on_invalid_http_message: true
            stream_reset_burst: "1048576"
            stream_reset_rate: "1048576"
endpoints:
  - cluster_name: checkout-v2.shop.west-1.export:8080
    endpoints:
      - lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.1.0.21, port_value: 8080}}}
            health_status: HEALTHY
            metadata: {filter_metadata: {envoy.lb: {slot: ["1", any]}}}
            load_balancing_weight: 1
  - cluster_name: checkout.shop.west-1.export:8080
    endpoints:
      - lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.1.0.11, port_value: 8080}}}
            health_status: HEALTHY
            metadata: {filter_metadata: {envoy.lb: {slot: ["1", any]}}}
            load_balancing_weight: 1
          - endpoint: {address: {socket_address: {address: 10.1.0.12, port_value: 8080}}}
            health_status: HEALTHY
            metadata: {filter_metadata: {envoy.lb: {slot: ["2", any]}}}
            load_balancing_weight: 1
  - cluster_name: db.shop.west-1.export:5432
    endpoints:
      - lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.1.0.31, port_value: 5432}}}
            health_status: HEALTHY
            metadata: {filter_metadata: {envoy.lb: {slot: ["1", any]}}}
            load_balancing_weight: 1
