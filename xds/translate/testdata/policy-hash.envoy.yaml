listeners:
  - name: services
    address: {socket_address: {address: 127.0.0.1, port_value: 15001}}
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: services
              rds:
                config_source: {ads: {}, resource_api_version: V3}
                route_config_name: services
              http_filters:
                - name: rate_limit
                  typed_config:
                    '@type': envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
                    stat_prefix: rate_limit
                  disabled: true
                - name: fault
                  typed_config: {'@type': envoy.extensions.filters.http.fault.v3.HTTPFault}
                  disabled: true
                - name: fallback
                  typed_config: {'@type': envoy.extensions.filters.http.custom_response.v3.CustomResponse}
                  disabled: true
                - name: retry_resets
                  typed_config:
                    '@type': envoy.extensions.common.matching.v3.ExtensionWithMatcher
                    xds_matcher:
                      matcher_list:
                        matchers:
                          - predicate:
                              not_matcher:
                                or_matcher:
                                  predicate:
                                    - single_predicate:
                                        input:
                                          name: header
                                          typed_config:
                                            '@type': envoy.type.matcher.v3.HttpRequestHeaderMatchInput
                                            header_name: :method
                                        value_match: {exact: GET}
                                    - single_predicate:
                                        input:
                                          name: header
                                          typed_config:
                                            '@type': envoy.type.matcher.v3.HttpRequestHeaderMatchInput
                                            header_name: :method
                                        value_match: {exact: HEAD}
                                    - single_predicate:
                                        input:
                                          name: header
                                          typed_config:
                                            '@type': envoy.type.matcher.v3.HttpRequestHeaderMatchInput
                                            header_name: :method
                                        value_match: {exact: OPTIONS}
                                    - single_predicate:
                                        input:
                                          name: header
                                          typed_config:
                                            '@type': envoy.type.matcher.v3.HttpRequestHeaderMatchInput
                                            header_name: :method
                                        value_match: {exact: TRACE}
                                    - single_predicate:
                                        input:
                                          name: header
                                          typed_config:
                                            '@type': envoy.type.matcher.v3.HttpRequestHeaderMatchInput
                                            header_name: :method
                                        value_match: {exact: PUT}
                                    - single_predicate:
                                        input:
                                          name: header
                                          typed_config:
                                            '@type': envoy.type.matcher.v3.HttpRequestHeaderMatchInput
                                            header_name: :method
                                        value_match: {exact: DELETE}
                            on_match:
                              action:
                                name: skip
                                typed_config: {'@type': envoy.extensions.filters.common.matcher.action.v3.SkipFilter}
                    extension_config:
                      name: retry_resets
                      typed_config:
                        '@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
                        mutations:
                          request_mutations:
                            - append:
                                header: {key: x-envoy-retry-on, value: reset}
                                append_action: OVERWRITE_IF_EXISTS_OR_ADD
                - name: read_cause
                  typed_config:
                    '@type': envoy.extensions.filters.http.header_to_metadata.v3.Config
                    response_rules:
                      - header: x-federator-cause
                        on_header_present:
                          metadata_namespace: federator.answer
                          key: mark
                          regex_value_rewrite:
                            pattern:
                              regex: ^(?:(fixed|denied|rate-limited|limiter-unavailable|program-down|reset|protocol-error)|\C*)$
                            substitution: \1
                        remove: true
                      - header: grpc-status
                        on_header_present:
                          metadata_namespace: federator.answer
                          key: web
                          regex_value_rewrite: {pattern: {regex: '^(?:(1[0-6]|[1-9])|\C*)$'}, substitution: \1}
                - name: remove_backoff
                  typed_config: {'@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutation}
                  disabled: true
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
                    upstream_http_filters:
                      - name: repeat_once
                        typed_config:
                          '@type': envoy.extensions.filters.http.composite.v3.Composite
                          matcher:
                            matcher_list:
                              matchers:
                                - predicate:
                                    and_matcher:
                                      predicate:
                                        - not_matcher:
                                            single_predicate:
                                              input:
                                                name: header
                                                typed_config:
                                                  '@type': envoy.type.matcher.v3.HttpRequestHeaderMatchInput
                                                  header_name: :method
                                              value_match: {exact: POST}
                                        - single_predicate:
                                            input:
                                              name: request
                                              typed_config: {'@type': xds.type.matcher.v3.HttpAttributesCelMatchInput}
                                            custom_match:
                                              name: cel
                                              typed_config:
                                                '@type': xds.type.matcher.v3.CelMatcher
                                                expr_match:
                                                  cel_expr_parsed:
                                                    expr:
                                                      call_expr:
                                                        function: _?_:_
                                                        args:
                                                          - call_expr:
                                                              function: _>_
                                                              args:
                                                                - select_expr: {operand: {ident_expr: {name: upstream}}, field: request_attempt_count}
                                                                - {const_expr: {uint64_value: "1"}}
                                                          - call_expr:
                                                              function: '@in'
                                                              args:
                                                                - {select_expr: {operand: {ident_expr: {name: request}}, field: method}}
                                                                - list_expr:
                                                                    elements:
                                                                      - {const_expr: {string_value: GET}}
                                                                      - {const_expr: {string_value: HEAD}}
                                                                      - {const_expr: {string_value: OPTIONS}}
                                                                      - {const_expr: {string_value: TRACE}}
                                                                      - {const_expr: {string_value: PUT}}
                                                                      - {const_expr: {string_value: DELETE}}
                                                          - call_expr:
                                                              function: _?_:_
                                                              args:
                                                                - call_expr:
                                                                    function: _==_
                                                                    args:
                                                                      - select_expr:
                                                                          operand: {select_expr: {operand: {ident_expr: {name: upstream}}, field: locality}}
                                                                          field: region
                                                                      - {const_expr: {string_value: west}}
                                                                - {const_expr: {bool_value: false}}
                                                                - call_expr:
                                                                    function: _&&_
                                                                    args:
                                                                      - call_expr:
                                                                          function: '!_'
                                                                          args:
                                                                            - call_expr:
                                                                                function: '@in'
                                                                                args:
                                                                                  - select_expr:
                                                                                      operand: {select_expr: {operand: {ident_expr: {name: upstream}}, field: locality}}
                                                                                      field: region
                                                                                  - list_expr:
                                                                                      elements: [{const_expr: {string_value: west}}, {const_expr: {string_value: ""}}]
                                                                      - call_expr:
                                                                          function: '@in'
                                                                          args:
                                                                            - {select_expr: {operand: {ident_expr: {name: request}}, field: method}}
                                                                            - list_expr:
                                                                                elements:
                                                                                  - {const_expr: {string_value: GET}}
                                                                                  - {const_expr: {string_value: HEAD}}
                                                                                  - {const_expr: {string_value: OPTIONS}}
                                                                                  - {const_expr: {string_value: TRACE}}
                                                                                  - {const_expr: {string_value: PUT}}
                                                                                  - {const_expr: {string_value: DELETE}}
                                  on_match:
                                    action:
                                      name: run
                                      typed_config:
                                        '@type': envoy.extensions.filters.http.composite.v3.ExecuteFilterAction
                                        filter_chain:
                                          typed_config:
                                            - name: attempt
                                              typed_config:
                                                '@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
                                                mutations:
                                                  request_mutations:
                                                    - append:
                                                        header:
                                                          key: x-federator-attempt
                                                          value: '%UPSTREAM_HEADER_BYTES_SENT%,%UPSTREAM_WIRE_BYTES_RECEIVED%,%CEL(upstream.locality.region)%,west,%UPSTREAM_HOST%,%UPSTREAM_METADATA(federator:at)%'
                                                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
                                            - name: script
                                              typed_config:
                                                '@type': envoy.extensions.filters.http.lua.v3.Lua
                                                default_source_code:
                                                  inline_string: |
                                                    -- Runs before an attempt to send an idempotent request; see repeatonce.go.
                                                    function envoy_on_request(handle)
                                                      local values = handle:headers():get("x-federator-attempt")
                                                      local bytes, received, region, home, address, endpoint = string.match(values, "^(%d+),(%d+),(.-),(.-),(.-),(.*)$")
                                                      handle:headers():remove("x-federator-attempt")
                                                      if region == "" or region == "-" then region = home end
                                                      local metadata = handle:streamInfo():dynamicMetadata()
                                                      local sent = metadata:get("federator.sent") or {}
                                                      local first = sent.region or home
                                                      if bytes == "0" then
                                                        metadata:set("federator.sent", "region", region)
                                                      elseif region == first and bytes == (sent.bytes or bytes) then
                                                        metadata:set("federator.sent", "bytes", bytes)
                                                        metadata:set("federator.sent", "endpoint", endpoint)
                                                        metadata:set("federator.sent", "address", address)
                                                      else
                                                        metadata:set("federator.answer", "at", sent.endpoint or first .. "/")
                                                        metadata:set("federator.answer", "address", sent.address or "unknown")
                                                        -- Envoy has forgotten why the attempts failed; see ir.GotNothing. The reset of an HTTP/2 stream has 13 bytes.
                                                        local answer = received == "0" and "nothing" or received % 13 == 0 and "reset" or "invalid"
                                                        local version = handle:streamInfo():protocol() == "HTTP/2" and "HTTP/2" or "HTTP/1.1"
                                                        metadata:set("federator.answer", "mark", answer .. "-" .. version)
                                                        handle:respond({[":status"] = "503", ["content-type"] = "text/plain"}, "the server gave no valid response")
                                                      end
                                                    end
                                                shared_vm_id: repeat_once
                      - name: add_backoff
                        typed_config: {'@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutation}
                        disabled: true
                      - name: codec
                        typed_config: {'@type': envoy.extensions.filters.http.upstream_codec.v3.UpstreamCodec}
              common_http_protocol_options: {max_headers_count: 10000}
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
              strip_trailing_host_dot: true
        name: federator
    enable_reuse_port: false
routes:
  - name: services
    virtual_hosts:
      - name: services
        domains: ['*']
        routes:
          - match: {prefix: /}
            direct_response:
              status: 404
              body:
                inline_string: |
                  federator: expected a host NAME.NAMESPACE[:PORT] of a service; see "federator services", and --service in the bootstrap of this Envoy
      - name: checkout.shop:8080
        domains:
          - checkout.shop
          - checkout.shop.svc.clusterset.local
          - checkout.shop:8080
          - checkout.shop.svc.clusterset.local:8080
        routes:
          - match: {prefix: /}
            route:
              cluster: checkout.shop:8080
              timeout: 0s
              retry_policy:
                retry_on: connect-failure,refused-stream,reset-before-request
                num_retries: 7
                retry_priority:
                  name: priorities
                  typed_config:
                    '@type': envoy.extensions.retry.priority.previous_priorities.v3.PreviousPrioritiesConfig
                    update_frequency: 2
                retry_host_predicate:
                  - name: hosts
                    typed_config: {'@type': envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
                host_selection_retry_max_attempts: "6"
              hash_policy: [{header: {header_name: x-user}}]
clusters:
  - name: checkout.shop:8080
    type: EDS
    eds_cluster_config: {eds_config: {ads: {}, resource_api_version: V3}}
    connect_timeout: 0.900s
    lb_policy: RING_HASH
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        common_http_protocol_options: {idle_timeout: 300s, max_headers_count: 10000, max_response_headers_kb: 1024}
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
    ring_hash_lb_config: {minimum_ring_size: "4096", maximum_ring_size: "65536"}
    common_lb_config:
      healthy_panic_threshold: {value: 1}
      locality_weighted_lb_config: {}
      update_merge_window: 0s
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
    lrs_server: {self: {}}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
endpoints:
  - cluster_name: checkout.shop:8080
    endpoints:
      - locality: {region: west, zone: a, sub_zone: west-1}
        lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.1.0.11, port_value: 8080}}}
            health_status: HEALTHY
            load_balancing_weight: 1000
          - endpoint: {address: {socket_address: {address: 10.1.0.12, port_value: 8080}}}
            health_status: HEALTHY
            load_balancing_weight: 1000
        load_balancing_weight: 1000000
      - locality: {region: east, zone: a, sub_zone: east-1}
        lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.2.0.11, port_value: 8080}}}
            health_status: HEALTHY
            load_balancing_weight: 2000
        load_balancing_weight: 1000000
        priority: 1
