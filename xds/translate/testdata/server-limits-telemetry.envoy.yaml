listeners:
  - name: server/10.1.0.11:8080
    address: {socket_address: {address: 10.1.0.11, port_value: 8080}}
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: server/10.1.0.11:8080/tls
              cluster: server/10.1.0.11:8080/tls
              idle_timeout: 0s
              max_connect_attempts: 6
              check_drain_close: true
        name: federator
    enable_reuse_port: false
    tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
  - name: server/10.1.0.11:8080/callers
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
                    rules: {policies: {anyone: {permissions: [{any: true}], principals: [{any: true}]}}}
                - name: rate_limit
                  typed_config:
                    '@type': envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
                    stat_prefix: rate_limit
                  disabled: true
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
              common_http_protocol_options: {idle_timeout: 0s, max_headers_count: 10000}
              http_protocol_options:
                accept_http_10: true
                default_host_for_http_10: localhost
                header_key_format:
                  stateful_formatter:
                    name: preserve_case
                    typed_config:
                      '@type': envoy.extensions.http.header_formatters.preserve_case.v3.PreserveCaseFormatterConfig
                      forward_reason_phrase: true
                enable_trailers: true
                allow_custom_methods: true
                ignore_http_11_upgrade:
                  - safe_regex:
                      google_re2: {max_program_size: 20000}
                      regex: (?i)(?:|[^stw].*|s(?:|[^p].*|p(?:|[^d].*|d(?:|[^y].*|y(?:|[^/].*|/(?:|[^3].*|3(?:|[^\.].*|\.(?:|[^1].*|1(?:.+))))))))|t(?:|[^c].*|c(?:|[^p].*|p(?:.+)))|w(?:|[^e].*|e(?:|[^b].*|b(?:|[^s].*|s(?:|[^o].*|o(?:|[^c].*|c(?:|[^k].*|k(?:|[^e].*|e(?:|[^t].*|t(?:.+))))))))))
              http2_protocol_options:
                max_concurrent_streams: 2147483647
                override_stream_error_on_invalid_http_message: true
                max_header_field_size_kb: 256
              server_header_transformation: PASS_THROUGH
              max_request_headers_kb: 1024
              stream_idle_timeout: 0s
              stream_flush_timeout: 300s
              request_headers_timeout: 60s
              delayed_close_timeout: 0s
              early_header_mutation_extensions:
                - name: x-federator-caller
                  typed_config:
                    '@type': envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                    mutations:
                      - append:
                          header: {key: x-federator-caller, value: '%FILTER_STATE(federator.caller:PLAIN)%'}
                          append_action: OVERWRITE_IF_EXISTS_OR_ADD
                          keep_empty_value: true
              generate_request_id: false
              forward_client_cert_details: ALWAYS_FORWARD_ONLY
              proxy_100_continue: true
              upgrade_configs: [{upgrade_type: websocket}, {upgrade_type: spdy/3.1}, {upgrade_type: tcp}]
              local_reply_config:
                mappers:
                  - filter:
                      and_filter:
                        filters:
                          - {response_flag_filter: {flags: [UT]}}
                          - header_filter: {header: {name: content-type, string_match: {prefix: application/grpc}}}
                    headers_to_add:
                      - header: {key: grpc-status, value: "4"}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {status_code_filter: {comparison: {value: {default_value: 403}}}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: denied}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {status_code_filter: {comparison: {value: {default_value: 429}}}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: rate-limited}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {response_flag_filter: {flags: [RLSE]}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: limiter-unavailable}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {response_flag_filter: {flags: [UF, UH]}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: program-down}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {response_flag_filter: {flags: [UC, UR]}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: reset}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {response_flag_filter: {flags: [UPE]}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: protocol-error}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
        name: spiffe://acme.example/ns/*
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
                    rules: {policies: {anyone: {permissions: [{any: true}], principals: [{any: true}]}}}
                - name: rate_limit
                  typed_config:
                    '@type': envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
                    stat_prefix: rate_limit
                  disabled: true
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
              tracing:
                custom_tags:
                  - tag: http.url
                    value: '%REQ(X-FORWARDED-PROTO?:SCHEME)%://%REQ(:AUTHORITY)%%PATH(NQ:ORIG_OR_PATH):256%'
                  - {tag: federator.caller, value: '%FILTER_STATE(federator.caller:PLAIN)%'}
                  - {tag: federator.caller_issuer, value: '%FILTER_STATE(federator.issuer:PLAIN)%'}
                  - {tag: federator.destination_region, value: west}
                  - {tag: federator.service, value: shop/checkout}
                  - {tag: federator.side, value: server}
                  - {tag: federator.source_region, value: '%REQ(x-federator-source-region):63%'}
                provider:
                  name: envoy.tracers.opentelemetry
                  typed_config:
                    '@type': envoy.config.trace.v3.OpenTelemetryConfig
                    grpc_service:
                      envoy_grpc: {cluster_name: 'collector/otel.example:4317', authority: 'otel.example:4317'}
                    service_name: checkout.shop
                    sampler:
                      name: envoy.tracers.opentelemetry.samplers.parent_based
                      typed_config:
                        '@type': envoy.extensions.tracers.opentelemetry.samplers.v3.ParentBasedSamplerConfig
                        wrapped_sampler:
                          name: envoy.tracers.opentelemetry.samplers.trace_id_ratio_based
                          typed_config:
                            '@type': envoy.extensions.tracers.opentelemetry.samplers.v3.TraceIdRatioBasedSamplerConfig
                            sampling_percentage: {numerator: 100, denominator: TEN_THOUSAND}
                operation: '%REQ(:METHOD)% shop/checkout'
              common_http_protocol_options: {idle_timeout: 0s, max_headers_count: 10000}
              http_protocol_options:
                accept_http_10: true
                default_host_for_http_10: localhost
                header_key_format:
                  stateful_formatter:
                    name: preserve_case
                    typed_config:
                      '@type': envoy.extensions.http.header_formatters.preserve_case.v3.PreserveCaseFormatterConfig
                      forward_reason_phrase: true
                enable_trailers: true
                allow_custom_methods: true
                ignore_http_11_upgrade:
                  - safe_regex:
                      google_re2: {max_program_size: 20000}
                      regex: (?i)(?:|[^stw].*|s(?:|[^p].*|p(?:|[^d].*|d(?:|[^y].*|y(?:|[^/].*|/(?:|[^3].*|3(?:|[^\.].*|\.(?:|[^1].*|1(?:.+))))))))|t(?:|[^c].*|c(?:|[^p].*|p(?:.+)))|w(?:|[^e].*|e(?:|[^b].*|b(?:|[^s].*|s(?:|[^o].*|o(?:|[^c].*|c(?:|[^k].*|k(?:|[^e].*|e(?:|[^t].*|t(?:.+))))))))))
              http2_protocol_options:
                max_concurrent_streams: 2147483647
                override_stream_error_on_invalid_http_message: true
                max_header_field_size_kb: 256
              server_header_transformation: PASS_THROUGH
              max_request_headers_kb: 1024
              stream_idle_timeout: 0s
              stream_flush_timeout: 300s
              request_headers_timeout: 60s
              delayed_close_timeout: 0s
              access_log:
                - name: telemetry
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQ(:AUTHORITY)%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: '%FILTER_STATE(federator.caller:PLAIN)%'
                        caller_issuer: '%FILTER_STATE(federator.issuer:PLAIN)%'
                        destination_region: west
                        details: '%RESPONSE_CODE_DETAILS%'
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        grpc_status: '%GRPC_STATUS(SNAKE_STRING)%'
                        method: '%REQ(:METHOD)%'
                        path: '%PATH(NQ:ORIG_OR_PATH)%'
                        protocol: '%PROTOCOL%'
                        request_id: '%REQ(X-REQUEST-ID)%'
                        service: shop/checkout
                        side: server
                        source_region: '%REQ(x-federator-source-region):63%'
                        status: '%RESPONSE_CODE%'
                        time: '%START_TIME%'
                        trace_id: '%TRACE_ID%'
                        upstream: '%COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:address"},{"command":"UPSTREAM_HOST","param":""}]})%'
              early_header_mutation_extensions:
                - name: x-federator-caller
                  typed_config:
                    '@type': envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                    mutations:
                      - append:
                          header: {key: x-federator-caller, value: '%FILTER_STATE(federator.caller:PLAIN)%'}
                          append_action: OVERWRITE_IF_EXISTS_OR_ADD
                          keep_empty_value: true
              generate_request_id: false
              forward_client_cert_details: ALWAYS_FORWARD_ONLY
              proxy_100_continue: true
              upgrade_configs: [{upgrade_type: websocket}, {upgrade_type: spdy/3.1}, {upgrade_type: tcp}]
              request_id_extension:
                typed_config:
                  '@type': envoy.extensions.request_id.uuid.v3.UuidRequestIdConfig
                  pack_trace_reason: false
                  use_request_id_for_trace_sampling: false
              local_reply_config:
                mappers:
                  - filter:
                      and_filter:
                        filters:
                          - {response_flag_filter: {flags: [UT]}}
                          - header_filter: {header: {name: content-type, string_match: {prefix: application/grpc}}}
                    headers_to_add:
                      - header: {key: grpc-status, value: "4"}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {status_code_filter: {comparison: {value: {default_value: 403}}}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: denied}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {status_code_filter: {comparison: {value: {default_value: 429}}}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: rate-limited}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {response_flag_filter: {flags: [RLSE]}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: limiter-unavailable}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {response_flag_filter: {flags: [UF, UH]}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: program-down}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {response_flag_filter: {flags: [UC, UR]}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: reset}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  - filter: {response_flag_filter: {flags: [UPE]}}
                    headers_to_add:
                      - header: {key: x-federator-cause, value: protocol-error}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
        name: spiffe://acme.example/ns/* (observed)
    filter_chain_matcher:
      matcher_list:
        matchers:
          - predicate:
              single_predicate:
                input:
                  name: caller
                  typed_config:
                    '@type': envoy.extensions.matching.common_inputs.network.v3.FilterStateInput
                    key: federator.caller
                value_match: {prefix: 'spiffe://acme.example/ns/'}
            on_match:
              action:
                name: chain
                typed_config:
                  '@type': google.protobuf.StringValue
                  value: spiffe://acme.example/ns/* (observed)
    per_connection_buffer_limit_bytes: 65536
    internal_listener: {}
  - name: server/10.1.0.11:8080/tls
    address: {pipe: {path: '@federator/server/10.1.0.11:8080/tls'}}
    filter_chains:
      - filters:
          - name: federator.caller
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_downstream_tls_handshake:
                - object_key: federator.caller
                  factory_key: envoy.hashable_string
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_PEER_URI_SAN%'}}
                  shared_with_upstream: ONCE
                - object_key: federator.issuer
                  factory_key: envoy.hashable_string
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_PEER_ISSUER%'}}
                  shared_with_upstream: ONCE
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: server/10.1.0.11:8080/callers
              cluster: server/10.1.0.11:8080/callers
              idle_timeout: 0s
              max_connect_attempts: 6
              upstream_connect_mode: ON_DOWNSTREAM_TLS_HANDSHAKE
              max_early_data_bytes: 65536
              check_drain_close: true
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
                  match_typed_subject_alt_names: [{san_type: URI, matcher: {prefix: 'spiffe://acme.example/ns/'}}]
                validation_context_sds_secret_config:
                  name: bundle
                  sds_config: {path_config_source: {path: /run/svid/envoy-bundle.json}}
              alpn_protocols: [http/1.1, h2]
            require_client_certificate: true
            disable_stateless_session_resumption: true
            disable_stateful_session_resumption: true
        transport_socket_connect_timeout: 10s
        name: federator
    per_connection_buffer_limit_bytes: 65536
    enable_reuse_port: false
routes:
  - name: server/10.1.0.11:8080
    virtual_hosts:
      - name: server/10.1.0.11:8080
        domains: ['*']
        routes:
          - match:
              prefix: /
              headers:
                - name: :method
                  string_match:
                    safe_regex:
                      google_re2: {max_program_size: 20000}
                      regex: GET|HEAD|OPTIONS|TRACE|PUT|DELETE
            route:
              cluster: server/10.1.0.11:8080
              timeout: 0s
              retry_policy: {retry_on: 'reset-before-request,reset', num_retries: 2}
          - match: {prefix: /}
            route:
              cluster: server/10.1.0.11:8080
              timeout: 0s
              retry_policy: {retry_on: reset-before-request, num_retries: 2}
        typed_per_filter_config:
          rate_limit:
            '@type': envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
            stat_prefix: rate_limit
            token_bucket: {max_tokens: 4294967295, tokens_per_fill: 4294967295, fill_interval: 1s}
            filter_enabled: {default_value: {numerator: 100}}
            filter_enforced: {default_value: {numerator: 100}}
            descriptors:
              - entries: [{key: limit, value: "0"}, {key: callers, value: match}, {key: caller}]
                token_bucket: {max_tokens: 50, tokens_per_fill: 50, fill_interval: 60s}
            always_consume_default_token_bucket: false
            rate_limited_as_resource_exhausted: true
            rate_limits:
              - actions:
                  - {generic_key: {descriptor_value: "0", descriptor_key: limit}}
                  - header_value_match:
                      descriptor_value: match
                      descriptor_key: callers
                      headers:
                        - name: x-federator-caller
                          string_match: {prefix: 'spiffe://acme.example/ns/batch/sa/'}
                  - {request_headers: {header_name: x-federator-caller, descriptor_key: caller}}
            max_dynamic_descriptors: 10000
            enable_retry_after_header: true
    request_headers_to_remove: [x-federator-caller]
clusters:
  - name: collector/otel.example:4317
    type: STRICT_DNS
    connect_timeout: 2s
    load_assignment:
      cluster_name: collector/otel.example:4317
      endpoints:
        - lb_endpoints:
            - endpoint: {address: {socket_address: {address: otel.example, port_value: 4317}}}
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config:
          http2_protocol_options: {connection_keepalive: {interval: 300s, timeout: 20s}}
    dns_lookup_family: ALL
    wait_for_warm_on_init: false
