listeners:
  - name: dst/10.96.9.9:443
    stat_prefix: destination
    filter_chains:
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.filters.listener.original_dst.local_ip
                  format_string: {text_format_source: {inline_string: '10.96.9.9:443'}}
                  shared_with_upstream: TRANSITIVE
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external_hop
              cluster: external/entry
              idle_timeout: 0s
              check_drain_close: true
        name: outbound
    per_connection_buffer_limit_bytes: 16384
    traffic_direction: OUTBOUND
    internal_listener: {}
  - name: external/443
    stat_prefix: external
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external_hop
              cluster: external/others
              idle_timeout: 0s
              check_drain_close: true
        name: others
      - filters:
          - name: greeting
            typed_config:
              '@type': envoy.extensions.filters.network.rbac.v3.RBAC
              rules:
                policies:
                  greeted:
                    permissions: [{any: true}]
                    principals: [{any: true}]
                    condition:
                      id: "4"
                      call_expr:
                        function: _>_
                        args:
                          - id: "2"
                            select_expr: {operand: {id: "1", ident_expr: {name: response}}, field: size}
                          - {id: "3", const_expr: {int64_value: "0"}}
              stat_prefix: external_late_request
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external_hop
              cluster: external/others
              idle_timeout: 0s
              check_drain_close: true
        name: silent
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: external
              rds:
                config_source: {ads: {}, resource_api_version: V3}
                route_config_name: external/443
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
              scheme_header_transformation: {match_upstream: true}
              max_request_headers_kb: 1024
              stream_idle_timeout: 0s
              stream_flush_timeout: 300s
              request_headers_timeout: 60s
              delayed_close_timeout: 0s
              access_log:
                - name: telemetry
                  filter:
                    extension_filter:
                      name: envoy.access_loggers.extension_filters.cel
                      typed_config:
                        '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                        expression: xds.route_name.contains('[all]')
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQ(:AUTHORITY)%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        details: '%RESPONSE_CODE_DETAILS%'
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        grpc_status: '%GRPC_STATUS(SNAKE_STRING)%'
                        method: '%REQ(:METHOD)%'
                        path: '%PATH(NQ:ORIG_OR_PATH)%'
                        protocol: '%PROTOCOL%'
                        request_id: '%REQ(X-REQUEST-ID)%'
                        service: '%METADATA(ROUTE:federator:service)%'
                        side: client
                        source_region: west
                        status: '%RESPONSE_CODE%'
                        time: '%START_TIME%'
                        trace_id: '%TRACE_ID%'
                        upstream: '%COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:address"},{"command":"UPSTREAM_HOST","param":""}]})%'
                - name: telemetry
                  filter:
                    and_filter:
                      filters:
                        - extension_filter:
                            name: envoy.access_loggers.extension_filters.cel
                            typed_config:
                              '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                              expression: xds.route_name.contains('[errors]')
                        - or_filter:
                            filters:
                              - {response_flag_filter: {}}
                              - status_code_filter:
                                  comparison: {op: GE, value: {default_value: 400, runtime_key: federator.error_status}}
                              - and_filter:
                                  filters:
                                    - header_filter: {header: {name: content-type, string_match: {prefix: application/grpc}}}
                                    - {grpc_status_filter: {statuses: [OK], exclude: true}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQ(:AUTHORITY)%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        details: '%RESPONSE_CODE_DETAILS%'
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        grpc_status: '%GRPC_STATUS(SNAKE_STRING)%'
                        method: '%REQ(:METHOD)%'
                        path: '%PATH(NQ:ORIG_OR_PATH)%'
                        protocol: '%PROTOCOL%'
                        request_id: '%REQ(X-REQUEST-ID)%'
                        service: '%METADATA(ROUTE:federator:service)%'
                        side: client
                        source_region: west
                        status: '%RESPONSE_CODE%'
                        time: '%START_TIME%'
                        trace_id: '%TRACE_ID%'
                        upstream: '%COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:address"},{"command":"UPSTREAM_HOST","param":""}]})%'
                - name: egress
                  filter:
                    extension_filter:
                      name: envoy.access_loggers.extension_filters.cel
                      typed_config:
                        '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                        expression: xds.route_name.contains('[dry run]')
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        destination: '%REQ(:AUTHORITY)%'
                        externalService: '%METADATA(ROUTE:federator:service)%'
                        federator: dry run would deny egress
                        time: '%START_TIME%'
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {status_code_filter: {comparison: {op: GE, value: {default_value: 200}}}}
                        - and_filter:
                            filters:
                              - and_filter:
                                  filters:
                                    - {status_code_filter: {comparison: {op: LE, value: {default_value: 399}}}}
                                    - metadata_filter:
                                        matcher: {filter: federator.answer, path: [{key: web}], value: {present_match: false}}
                                        match_if_key_not_found: true
                              - or_filter:
                                  filters:
                                    - {header_filter: {header: {name: grpc-timeout, present_match: false}}}
                                    - or_filter:
                                        filters:
                                          - {grpc_status_filter: {statuses: [UNKNOWN, CANCELED], exclude: true}}
                                          - extension_filter:
                                              name: envoy.access_loggers.extension_filters.cel
                                              typed_config:
                                                '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                                                expression: '!(response.code == 200 && request.headers[''grpc-timeout''].matches(''^[0-9]{1,8}[mun]$|^[0-9]{1,5}[HMS]$'') && duration(request.headers[''grpc-timeout''].replace(''m'', ''ms'').replace(''u'', ''us'').replace(''n'', ''ns'').lowerAscii()) <= request.duration + (request.duration < duration(''500ms'') ? request.duration : duration(''500ms'')))'
                                                cel_config: {enable_string_functions: true}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    histograms:
                      - stat:
                          name: answered
                          tags:
                            - name: of
                              value_format: '%METADATA(VIRTUAL_HOST:federator:target)%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%'
                        unit: Microseconds
                        value_format: '%COMMON_DURATION(DS_RX_BEG:DS_TX_BEG:us)%'
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {status_code_filter: {comparison: {op: GE, value: {default_value: 200}}}}
                        - or_filter:
                            filters:
                              - {status_code_filter: {comparison: {op: GE, value: {default_value: 400}}}}
                              - metadata_filter:
                                  matcher: {filter: federator.answer, path: [{key: web}], value: {present_match: true}}
                                  match_if_key_not_found: false
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    histograms:
                      - stat:
                          name: answered
                          tags:
                            - name: of
                              value_format: '%METADATA(VIRTUAL_HOST:federator:target)%|%COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:at"},{"command":"UPSTREAM_METADATA","param":"federator:at"}]})%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%,mark=%DYNAMIC_METADATA(federator.answer:mark)%,web=%DYNAMIC_METADATA(federator.answer:web)%,status=%RESPONSE_CODE%,cluster=%UPSTREAM_CLUSTER_RAW%'
                            - name: WHY
                              value_format: '%RESPONSE_CODE% %RESPONSE_CODE_DETAILS% %UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' via_upstream'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: server}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{Jwks_remote_fetch'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: jwks-unavailable}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' jwt_authn_access_denied'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: jwt}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' lua_response'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: script}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' rbac_access_denied'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: rbac}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 403 direct_response}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: forbidden}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' direct_response'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: direct}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' max_duration_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' upstream_reset_after'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: broken-response}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: other}
                        unit: Microseconds
                        value_format: '%COMMON_DURATION(DS_RX_BEG:DS_TX_BEG:us)%'
                - name: signals
                  filter:
                    or_filter:
                      filters:
                        - {status_code_filter: {comparison: {op: LE, value: {default_value: 199}}}}
                        - and_filter:
                            filters:
                              - and_filter:
                                  filters:
                                    - {header_filter: {header: {name: grpc-timeout, present_match: true}}}
                                    - and_filter:
                                        filters:
                                          - {grpc_status_filter: {statuses: [UNKNOWN, CANCELED]}}
                                          - extension_filter:
                                              name: envoy.access_loggers.extension_filters.cel
                                              typed_config:
                                                '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                                                expression: 'response.code == 200 && request.headers[''grpc-timeout''].matches(''^[0-9]{1,8}[mun]$|^[0-9]{1,5}[HMS]$'') && duration(request.headers[''grpc-timeout''].replace(''m'', ''ms'').replace(''u'', ''us'').replace(''n'', ''ns'').lowerAscii()) <= request.duration + (request.duration < duration(''500ms'') ? request.duration : duration(''500ms''))'
                                                cel_config: {enable_string_functions: true}
                              - metadata_filter:
                                  matcher: {filter: federator.answer, path: [{key: web}], value: {present_match: false}}
                                  match_if_key_not_found: true
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    histograms:
                      - stat:
                          name: other
                          tags:
                            - name: of
                              value_format: '%METADATA(VIRTUAL_HOST:federator:target)%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%'
                        unit: Milliseconds
                        value_format: '%DURATION%'
                - name: tap
                  filter:
                    runtime_filter:
                      runtime_key: federator.tap.shared
                      percent_sampled: {denominator: MILLION}
                      use_independent_randomness: true
                  typed_config:
                    '@type': envoy.extensions.access_loggers.open_telemetry.v3.OpenTelemetryAccessLogConfig
                    grpc_service: {envoy_grpc: {cluster_name: federator}, timeout: 2s}
                    disable_builtin_labels: true
                    body:
                      string_value: |-
                        %METADATA(VIRTUAL_HOST:federator:target)%
                        %UPSTREAM_CLUSTER_RAW%
                        %COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:at"},{"command":"UPSTREAM_METADATA","param":"federator:at"}]})%
                        %UPSTREAM_TLS_VERSION%

                        %COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:address"},{"command":"UPSTREAM_HOST","param":""}]})%
                        %START_TIME%
                        %COMMON_DURATION(DS_RX_BEG:DS_TX_END:us)%
                        %DURATION%
                        %RESPONSE_CODE%
                        %GRPC_STATUS_NUMBER%
                        %RESPONSE_CODE_DETAILS%[ %RESPONSE_FLAGS%,upload=%REQUEST_DURATION%,deadline=%REQ(grpc-timeout):10% %UPSTREAM_PROTOCOL% %DYNAMIC_METADATA(federator.answer:mark)% %DYNAMIC_METADATA(federator.answer:web)% %UPSTREAM_TRANSPORT_FAILURE_REASON%
                        %METADATA(ROUTE:federator.guards)%
                        %REQ(:METHOD):32%
                        %PATH(NQ:ORIG_OR_PATH):1024%
                    log_name: tap
              early_header_mutation_extensions:
                - name: keep_proto
                  typed_config:
                    '@type': envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                    mutations:
                      - append:
                          header: {key: x-federator-proto, value: '%REQ(x-forwarded-proto)%'}
                          append_action: OVERWRITE_IF_EXISTS_OR_ADD
              generate_request_id: false
              forward_client_cert_details: ALWAYS_FORWARD_ONLY
              proxy_100_continue: true
              upgrade_configs:
                - {upgrade_type: websocket}
                - {upgrade_type: spdy/3.1}
                - {upgrade_type: tcp}
                - {upgrade_type: CONNECT}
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
        name: http
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/storage/TLS/443/login.storage.example
              idle_timeout: 0s
              access_log:
                - name: telemetry
                  filter:
                    and_filter:
                      filters: [{log_type_filter: {types: [TcpConnectionEnd]}}, {response_flag_filter: {}}]
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQUESTED_SERVER_NAME%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        protocol: TCP
                        service: shop/storage
                        side: client
                        source_region: west
                        time: '%START_TIME%'
                        upstream: '%UPSTREAM_HOST%'
                - name: signals
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: opened
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                    gauges:
                      - stat:
                          name: open
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                        add_subtract: {add_log_type: TcpUpstreamConnected, sub_log_type: TcpConnectionEnd}
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 1799}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: closed}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: GE, value: {default_value: 1800}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: connect-timeout}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 4000}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS|closed
                            - name: WHY
                              value_format: <%BYTES_SENT% %RESPONSE_FLAGS% %DOWNSTREAM_DETECTED_CLOSE_TYPE% %DOWNSTREAM_LOCAL_CLOSE_REASON%>
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 - Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UF,UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 UF Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
              max_connect_attempts: 2
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: external/shop/storage/TLS/443/login.storage.example
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/storage/TLS/443/login.storage.example
              idle_timeout: 0s
              access_log:
                - name: telemetry
                  filter: {response_flag_filter: {}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQUESTED_SERVER_NAME%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        protocol: TCP
                        service: shop/storage
                        side: client
                        source_region: west
                        time: '%START_TIME%'
                        upstream: '%UPSTREAM_HOST%'
                - name: egress
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        destination: '%REQUESTED_SERVER_NAME%:443'
                        externalService: shop/storage
                        federator: dry run would deny egress
                        time: '%START_TIME%'
                - name: signals
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: opened
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                    gauges:
                      - stat:
                          name: open
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                        add_subtract: {add_log_type: TcpUpstreamConnected, sub_log_type: TcpConnectionEnd}
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 1799}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: closed}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: GE, value: {default_value: 1800}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: connect-timeout}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 4000}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS|closed
                            - name: WHY
                              value_format: <%BYTES_SENT% %RESPONSE_FLAGS% %DOWNSTREAM_DETECTED_CLOSE_TYPE% %DOWNSTREAM_LOCAL_CLOSE_REASON%>
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 - Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UF,UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 UF Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
              max_connect_attempts: 2
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: external/shop/storage/TLS/443/login.storage.example dry run
      - filters:
          - name: resolve
            typed_config:
              '@type': envoy.extensions.filters.network.sni_dynamic_forward_proxy.v3.FilterConfig
              dns_cache_config:
                name: external
                dns_lookup_family: V4_ONLY
                typed_dns_resolver_config:
                  name: envoy.network.dns_resolver.cares
                  typed_config:
                    '@type': envoy.extensions.network.dns_resolver.cares.v3.CaresDnsResolverConfig
                    dns_resolver_options: {no_default_search_domain: true}
              port_value: 443
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/storage/TLS/443/*.storage.example
              idle_timeout: 0s
              access_log:
                - name: telemetry
                  filter:
                    and_filter:
                      filters: [{log_type_filter: {types: [TcpConnectionEnd]}}, {response_flag_filter: {}}]
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQUESTED_SERVER_NAME%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        protocol: TCP
                        service: shop/storage
                        side: client
                        source_region: west
                        time: '%START_TIME%'
                        upstream: '%UPSTREAM_HOST%'
                - name: signals
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: opened
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                    gauges:
                      - stat:
                          name: open
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                        add_subtract: {add_log_type: TcpUpstreamConnected, sub_log_type: TcpConnectionEnd}
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 1799}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: closed}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: GE, value: {default_value: 1800}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: connect-timeout}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 4000}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS|closed
                            - name: WHY
                              value_format: <%BYTES_SENT% %RESPONSE_FLAGS% %DOWNSTREAM_DETECTED_CLOSE_TYPE% %DOWNSTREAM_LOCAL_CLOSE_REASON%>
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 - Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UF,UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 UF Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
              max_connect_attempts: 2
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: external/shop/storage/TLS/443/*.storage.example
      - filters:
          - name: resolve
            typed_config:
              '@type': envoy.extensions.filters.network.sni_dynamic_forward_proxy.v3.FilterConfig
              dns_cache_config:
                name: external
                dns_lookup_family: V4_ONLY
                typed_dns_resolver_config:
                  name: envoy.network.dns_resolver.cares
                  typed_config:
                    '@type': envoy.extensions.network.dns_resolver.cares.v3.CaresDnsResolverConfig
                    dns_resolver_options: {no_default_search_domain: true}
              port_value: 443
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/storage/TLS/443/*.storage.example
              idle_timeout: 0s
              access_log:
                - name: telemetry
                  filter: {response_flag_filter: {}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQUESTED_SERVER_NAME%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        protocol: TCP
                        service: shop/storage
                        side: client
                        source_region: west
                        time: '%START_TIME%'
                        upstream: '%UPSTREAM_HOST%'
                - name: egress
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        destination: '%REQUESTED_SERVER_NAME%:443'
                        externalService: shop/storage
                        federator: dry run would deny egress
                        time: '%START_TIME%'
                - name: signals
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: opened
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                    gauges:
                      - stat:
                          name: open
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                        add_subtract: {add_log_type: TcpUpstreamConnected, sub_log_type: TcpConnectionEnd}
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 1799}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: closed}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: GE, value: {default_value: 1800}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: connect-timeout}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 4000}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS|closed
                            - name: WHY
                              value_format: <%BYTES_SENT% %RESPONSE_FLAGS% %DOWNSTREAM_DETECTED_CLOSE_TYPE% %DOWNSTREAM_LOCAL_CLOSE_REASON%>
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 - Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UF,UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 UF Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
              max_connect_attempts: 2
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: external/shop/storage/TLS/443/*.storage.example dry run
    filter_chain_matcher:
      matcher_tree:
        input:
          name: port
          typed_config:
            '@type': envoy.extensions.matching.common_inputs.network.v3.DestinationPortInput
        exact_match_map:
          map:
            "443":
              matcher:
                matcher_list:
                  matchers:
                    - predicate:
                        single_predicate:
                          input:
                            name: transport
                            typed_config:
                              '@type': envoy.extensions.matching.common_inputs.network.v3.TransportProtocolInput
                          value_match: {exact: tls}
                      on_match:
                        matcher:
                          matcher_list:
                            matchers:
                              - predicate:
                                  single_predicate:
                                    input:
                                      name: sni
                                      typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.ServerNameInput}
                                    value_match: {exact: login.storage.example}
                                on_match:
                                  action:
                                    name: chain
                                    typed_config:
                                      '@type': google.protobuf.StringValue
                                      value: external/shop/storage/TLS/443/login.storage.example
                              - predicate:
                                  and_matcher:
                                    predicate:
                                      - single_predicate:
                                          input:
                                            name: sni
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.ServerNameInput}
                                          value_match: {suffix: .storage.example}
                                      - single_predicate:
                                          input:
                                            name: sni
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.ServerNameInput}
                                          value_match: {safe_regex: {google_re2: {}, regex: '[-a-z0-9_.]+'}}
                                on_match:
                                  action:
                                    name: chain
                                    typed_config:
                                      '@type': google.protobuf.StringValue
                                      value: external/shop/storage/TLS/443/*.storage.example
                          on_no_match:
                            action:
                              name: chain
                              typed_config: {'@type': google.protobuf.StringValue, value: others}
                on_no_match:
                  action: {name: chain, typed_config: {'@type': google.protobuf.StringValue, value: http}}
      on_no_match:
        action:
          name: chain
          typed_config: {'@type': google.protobuf.StringValue, value: silent}
    per_connection_buffer_limit_bytes: 65536
    listener_filters:
      - name: tls_inspector
        typed_config: {'@type': envoy.extensions.filters.listener.tls_inspector.v3.TlsInspector}
      - name: http_inspector
        typed_config: {'@type': envoy.extensions.filters.listener.http_inspector.v3.HttpInspector}
      - name: original_dst
        typed_config: {'@type': envoy.extensions.filters.listener.original_dst.v3.OriginalDst}
    listener_filters_timeout: 1s
    continue_on_listener_filters_timeout: true
    internal_listener: {}
  - name: external/443/patient
    stat_prefix: external
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external_hop
              cluster: external/others
              idle_timeout: 0s
              check_drain_close: true
        name: others
      - filters:
          - name: greeting
            typed_config:
              '@type': envoy.extensions.filters.network.rbac.v3.RBAC
              rules:
                policies:
                  greeted:
                    permissions: [{any: true}]
                    principals: [{any: true}]
                    condition:
                      id: "4"
                      call_expr:
                        function: _>_
                        args:
                          - id: "2"
                            select_expr: {operand: {id: "1", ident_expr: {name: response}}, field: size}
                          - {id: "3", const_expr: {int64_value: "0"}}
              stat_prefix: external_late_request
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external_hop
              cluster: external/others
              idle_timeout: 0s
              check_drain_close: true
        name: silent
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: external
              rds:
                config_source: {ads: {}, resource_api_version: V3}
                route_config_name: external/443/patient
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
              scheme_header_transformation: {match_upstream: true}
              max_request_headers_kb: 1024
              stream_idle_timeout: 0s
              stream_flush_timeout: 300s
              request_headers_timeout: 60s
              delayed_close_timeout: 0s
              access_log:
                - name: telemetry
                  filter:
                    extension_filter:
                      name: envoy.access_loggers.extension_filters.cel
                      typed_config:
                        '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                        expression: xds.route_name.contains('[all]')
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQ(:AUTHORITY)%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        details: '%RESPONSE_CODE_DETAILS%'
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        grpc_status: '%GRPC_STATUS(SNAKE_STRING)%'
                        method: '%REQ(:METHOD)%'
                        path: '%PATH(NQ:ORIG_OR_PATH)%'
                        protocol: '%PROTOCOL%'
                        request_id: '%REQ(X-REQUEST-ID)%'
                        service: '%METADATA(ROUTE:federator:service)%'
                        side: client
                        source_region: west
                        status: '%RESPONSE_CODE%'
                        time: '%START_TIME%'
                        trace_id: '%TRACE_ID%'
                        upstream: '%COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:address"},{"command":"UPSTREAM_HOST","param":""}]})%'
                - name: telemetry
                  filter:
                    and_filter:
                      filters:
                        - extension_filter:
                            name: envoy.access_loggers.extension_filters.cel
                            typed_config:
                              '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                              expression: xds.route_name.contains('[errors]')
                        - or_filter:
                            filters:
                              - {response_flag_filter: {}}
                              - status_code_filter:
                                  comparison: {op: GE, value: {default_value: 400, runtime_key: federator.error_status}}
                              - and_filter:
                                  filters:
                                    - header_filter: {header: {name: content-type, string_match: {prefix: application/grpc}}}
                                    - {grpc_status_filter: {statuses: [OK], exclude: true}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQ(:AUTHORITY)%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        details: '%RESPONSE_CODE_DETAILS%'
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        grpc_status: '%GRPC_STATUS(SNAKE_STRING)%'
                        method: '%REQ(:METHOD)%'
                        path: '%PATH(NQ:ORIG_OR_PATH)%'
                        protocol: '%PROTOCOL%'
                        request_id: '%REQ(X-REQUEST-ID)%'
                        service: '%METADATA(ROUTE:federator:service)%'
                        side: client
                        source_region: west
                        status: '%RESPONSE_CODE%'
                        time: '%START_TIME%'
                        trace_id: '%TRACE_ID%'
                        upstream: '%COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:address"},{"command":"UPSTREAM_HOST","param":""}]})%'
                - name: egress
                  filter:
                    extension_filter:
                      name: envoy.access_loggers.extension_filters.cel
                      typed_config:
                        '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                        expression: xds.route_name.contains('[dry run]')
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        destination: '%REQ(:AUTHORITY)%'
                        externalService: '%METADATA(ROUTE:federator:service)%'
                        federator: dry run would deny egress
                        time: '%START_TIME%'
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {status_code_filter: {comparison: {op: GE, value: {default_value: 200}}}}
                        - and_filter:
                            filters:
                              - and_filter:
                                  filters:
                                    - {status_code_filter: {comparison: {op: LE, value: {default_value: 399}}}}
                                    - metadata_filter:
                                        matcher: {filter: federator.answer, path: [{key: web}], value: {present_match: false}}
                                        match_if_key_not_found: true
                              - or_filter:
                                  filters:
                                    - {header_filter: {header: {name: grpc-timeout, present_match: false}}}
                                    - or_filter:
                                        filters:
                                          - {grpc_status_filter: {statuses: [UNKNOWN, CANCELED], exclude: true}}
                                          - extension_filter:
                                              name: envoy.access_loggers.extension_filters.cel
                                              typed_config:
                                                '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                                                expression: '!(response.code == 200 && request.headers[''grpc-timeout''].matches(''^[0-9]{1,8}[mun]$|^[0-9]{1,5}[HMS]$'') && duration(request.headers[''grpc-timeout''].replace(''m'', ''ms'').replace(''u'', ''us'').replace(''n'', ''ns'').lowerAscii()) <= request.duration + (request.duration < duration(''500ms'') ? request.duration : duration(''500ms'')))'
                                                cel_config: {enable_string_functions: true}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    histograms:
                      - stat:
                          name: answered
                          tags:
                            - name: of
                              value_format: '%METADATA(VIRTUAL_HOST:federator:target)%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%'
                        unit: Microseconds
                        value_format: '%COMMON_DURATION(DS_RX_BEG:DS_TX_BEG:us)%'
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {status_code_filter: {comparison: {op: GE, value: {default_value: 200}}}}
                        - or_filter:
                            filters:
                              - {status_code_filter: {comparison: {op: GE, value: {default_value: 400}}}}
                              - metadata_filter:
                                  matcher: {filter: federator.answer, path: [{key: web}], value: {present_match: true}}
                                  match_if_key_not_found: false
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    histograms:
                      - stat:
                          name: answered
                          tags:
                            - name: of
                              value_format: '%METADATA(VIRTUAL_HOST:federator:target)%|%COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:at"},{"command":"UPSTREAM_METADATA","param":"federator:at"}]})%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%,mark=%DYNAMIC_METADATA(federator.answer:mark)%,web=%DYNAMIC_METADATA(federator.answer:web)%,status=%RESPONSE_CODE%,cluster=%UPSTREAM_CLUSTER_RAW%'
                            - name: WHY
                              value_format: '%RESPONSE_CODE% %RESPONSE_CODE_DETAILS% %UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' via_upstream'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: server}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{Jwks_remote_fetch'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: jwks-unavailable}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' jwt_authn_access_denied'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: jwt}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' lua_response'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: script}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' rbac_access_denied'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: rbac}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 403 direct_response}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: forbidden}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' direct_response'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: direct}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' max_duration_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' upstream_reset_after'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: broken-response}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: other}
                        unit: Microseconds
                        value_format: '%COMMON_DURATION(DS_RX_BEG:DS_TX_BEG:us)%'
                - name: signals
                  filter:
                    or_filter:
                      filters:
                        - {status_code_filter: {comparison: {op: LE, value: {default_value: 199}}}}
                        - and_filter:
                            filters:
                              - and_filter:
                                  filters:
                                    - {header_filter: {header: {name: grpc-timeout, present_match: true}}}
                                    - and_filter:
                                        filters:
                                          - {grpc_status_filter: {statuses: [UNKNOWN, CANCELED]}}
                                          - extension_filter:
                                              name: envoy.access_loggers.extension_filters.cel
                                              typed_config:
                                                '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                                                expression: 'response.code == 200 && request.headers[''grpc-timeout''].matches(''^[0-9]{1,8}[mun]$|^[0-9]{1,5}[HMS]$'') && duration(request.headers[''grpc-timeout''].replace(''m'', ''ms'').replace(''u'', ''us'').replace(''n'', ''ns'').lowerAscii()) <= request.duration + (request.duration < duration(''500ms'') ? request.duration : duration(''500ms''))'
                                                cel_config: {enable_string_functions: true}
                              - metadata_filter:
                                  matcher: {filter: federator.answer, path: [{key: web}], value: {present_match: false}}
                                  match_if_key_not_found: true
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    histograms:
                      - stat:
                          name: other
                          tags:
                            - name: of
                              value_format: '%METADATA(VIRTUAL_HOST:federator:target)%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%'
                        unit: Milliseconds
                        value_format: '%DURATION%'
                - name: tap
                  filter:
                    runtime_filter:
                      runtime_key: federator.tap.shared
                      percent_sampled: {denominator: MILLION}
                      use_independent_randomness: true
                  typed_config:
                    '@type': envoy.extensions.access_loggers.open_telemetry.v3.OpenTelemetryAccessLogConfig
                    grpc_service: {envoy_grpc: {cluster_name: federator}, timeout: 2s}
                    disable_builtin_labels: true
                    body:
                      string_value: |-
                        %METADATA(VIRTUAL_HOST:federator:target)%
                        %UPSTREAM_CLUSTER_RAW%
                        %COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:at"},{"command":"UPSTREAM_METADATA","param":"federator:at"}]})%
                        %UPSTREAM_TLS_VERSION%

                        %COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:address"},{"command":"UPSTREAM_HOST","param":""}]})%
                        %START_TIME%
                        %COMMON_DURATION(DS_RX_BEG:DS_TX_END:us)%
                        %DURATION%
                        %RESPONSE_CODE%
                        %GRPC_STATUS_NUMBER%
                        %RESPONSE_CODE_DETAILS%[ %RESPONSE_FLAGS%,upload=%REQUEST_DURATION%,deadline=%REQ(grpc-timeout):10% %UPSTREAM_PROTOCOL% %DYNAMIC_METADATA(federator.answer:mark)% %DYNAMIC_METADATA(federator.answer:web)% %UPSTREAM_TRANSPORT_FAILURE_REASON%
                        %METADATA(ROUTE:federator.guards)%
                        %REQ(:METHOD):32%
                        %PATH(NQ:ORIG_OR_PATH):1024%
                    log_name: tap
              early_header_mutation_extensions:
                - name: keep_proto
                  typed_config:
                    '@type': envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                    mutations:
                      - append:
                          header: {key: x-federator-proto, value: '%REQ(x-forwarded-proto)%'}
                          append_action: OVERWRITE_IF_EXISTS_OR_ADD
              generate_request_id: false
              forward_client_cert_details: ALWAYS_FORWARD_ONLY
              proxy_100_continue: true
              upgrade_configs:
                - {upgrade_type: websocket}
                - {upgrade_type: spdy/3.1}
                - {upgrade_type: tcp}
                - {upgrade_type: CONNECT}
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
        name: http
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/storage/TLS/443/login.storage.example
              idle_timeout: 0s
              access_log:
                - name: telemetry
                  filter:
                    and_filter:
                      filters: [{log_type_filter: {types: [TcpConnectionEnd]}}, {response_flag_filter: {}}]
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQUESTED_SERVER_NAME%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        protocol: TCP
                        service: shop/storage
                        side: client
                        source_region: west
                        time: '%START_TIME%'
                        upstream: '%UPSTREAM_HOST%'
                - name: signals
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: opened
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                    gauges:
                      - stat:
                          name: open
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                        add_subtract: {add_log_type: TcpUpstreamConnected, sub_log_type: TcpConnectionEnd}
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 1799}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: closed}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: GE, value: {default_value: 1800}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: connect-timeout}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 4000}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS|closed
                            - name: WHY
                              value_format: <%BYTES_SENT% %RESPONSE_FLAGS% %DOWNSTREAM_DETECTED_CLOSE_TYPE% %DOWNSTREAM_LOCAL_CLOSE_REASON%>
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 - Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UF,UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 UF Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
              max_connect_attempts: 2
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: external/shop/storage/TLS/443/login.storage.example
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/storage/TLS/443/login.storage.example
              idle_timeout: 0s
              access_log:
                - name: telemetry
                  filter: {response_flag_filter: {}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQUESTED_SERVER_NAME%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        protocol: TCP
                        service: shop/storage
                        side: client
                        source_region: west
                        time: '%START_TIME%'
                        upstream: '%UPSTREAM_HOST%'
                - name: egress
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        destination: '%REQUESTED_SERVER_NAME%:443'
                        externalService: shop/storage
                        federator: dry run would deny egress
                        time: '%START_TIME%'
                - name: signals
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: opened
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                    gauges:
                      - stat:
                          name: open
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                        add_subtract: {add_log_type: TcpUpstreamConnected, sub_log_type: TcpConnectionEnd}
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 1799}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: closed}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: GE, value: {default_value: 1800}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: connect-timeout}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 4000}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/login.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS|closed
                            - name: WHY
                              value_format: <%BYTES_SENT% %RESPONSE_FLAGS% %DOWNSTREAM_DETECTED_CLOSE_TYPE% %DOWNSTREAM_LOCAL_CLOSE_REASON%>
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 - Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UF,UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 UF Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
              max_connect_attempts: 2
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: external/shop/storage/TLS/443/login.storage.example dry run
      - filters:
          - name: resolve
            typed_config:
              '@type': envoy.extensions.filters.network.sni_dynamic_forward_proxy.v3.FilterConfig
              dns_cache_config:
                name: external
                dns_lookup_family: V4_ONLY
                typed_dns_resolver_config:
                  name: envoy.network.dns_resolver.cares
                  typed_config:
                    '@type': envoy.extensions.network.dns_resolver.cares.v3.CaresDnsResolverConfig
                    dns_resolver_options: {no_default_search_domain: true}
              port_value: 443
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/storage/TLS/443/*.storage.example
              idle_timeout: 0s
              access_log:
                - name: telemetry
                  filter:
                    and_filter:
                      filters: [{log_type_filter: {types: [TcpConnectionEnd]}}, {response_flag_filter: {}}]
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQUESTED_SERVER_NAME%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        protocol: TCP
                        service: shop/storage
                        side: client
                        source_region: west
                        time: '%START_TIME%'
                        upstream: '%UPSTREAM_HOST%'
                - name: signals
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: opened
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                    gauges:
                      - stat:
                          name: open
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                        add_subtract: {add_log_type: TcpUpstreamConnected, sub_log_type: TcpConnectionEnd}
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 1799}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: closed}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: GE, value: {default_value: 1800}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: connect-timeout}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 4000}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS|closed
                            - name: WHY
                              value_format: <%BYTES_SENT% %RESPONSE_FLAGS% %DOWNSTREAM_DETECTED_CLOSE_TYPE% %DOWNSTREAM_LOCAL_CLOSE_REASON%>
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 - Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UF,UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 UF Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
              max_connect_attempts: 2
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: external/shop/storage/TLS/443/*.storage.example
      - filters:
          - name: resolve
            typed_config:
              '@type': envoy.extensions.filters.network.sni_dynamic_forward_proxy.v3.FilterConfig
              dns_cache_config:
                name: external
                dns_lookup_family: V4_ONLY
                typed_dns_resolver_config:
                  name: envoy.network.dns_resolver.cares
                  typed_config:
                    '@type': envoy.extensions.network.dns_resolver.cares.v3.CaresDnsResolverConfig
                    dns_resolver_options: {no_default_search_domain: true}
              port_value: 443
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/storage/TLS/443/*.storage.example
              idle_timeout: 0s
              access_log:
                - name: telemetry
                  filter: {response_flag_filter: {}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      json_format:
                        attempts: '%UPSTREAM_REQUEST_ATTEMPT_COUNT%'
                        authority: '%REQUESTED_SERVER_NAME%'
                        bytes_received: '%BYTES_RECEIVED%'
                        bytes_sent: '%BYTES_SENT%'
                        caller: spiffe://acme.example/ns/shop/sa/checkout
                        destination_region: external
                        duration_ms: '%DURATION%'
                        flags: '%RESPONSE_FLAGS%'
                        protocol: TCP
                        service: shop/storage
                        side: client
                        source_region: west
                        time: '%START_TIME%'
                        upstream: '%UPSTREAM_HOST%'
                - name: egress
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        destination: '%REQUESTED_SERVER_NAME%:443'
                        externalService: shop/storage
                        federator: dry run would deny egress
                        time: '%START_TIME%'
                - name: signals
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: opened
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                    gauges:
                      - stat:
                          name: open
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS
                        value_fixed: "1"
                        add_subtract: {add_log_type: TcpUpstreamConnected, sub_log_type: TcpConnectionEnd}
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 1799}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: closed}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: GE, value: {default_value: 1800}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: connect-timeout}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 4000}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/storage/TLS/443/*.storage.example|%UPSTREAM_METADATA(federator:at)%|TLS|closed
                            - name: WHY
                              value_format: <%BYTES_SENT% %RESPONSE_FLAGS% %DOWNSTREAM_DETECTED_CLOSE_TYPE% %DOWNSTREAM_LOCAL_CLOSE_REASON%>
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 - Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UF,UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 UF Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
              max_connect_attempts: 2
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: external/shop/storage/TLS/443/*.storage.example dry run
    filter_chain_matcher:
      matcher_tree:
        input:
          name: port
          typed_config:
            '@type': envoy.extensions.matching.common_inputs.network.v3.DestinationPortInput
        exact_match_map:
          map:
            "443":
              matcher:
                matcher_list:
                  matchers:
                    - predicate:
                        single_predicate:
                          input:
                            name: transport
                            typed_config:
                              '@type': envoy.extensions.matching.common_inputs.network.v3.TransportProtocolInput
                          value_match: {exact: tls}
                      on_match:
                        matcher:
                          matcher_list:
                            matchers:
                              - predicate:
                                  single_predicate:
                                    input:
                                      name: sni
                                      typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.ServerNameInput}
                                    value_match: {exact: login.storage.example}
                                on_match:
                                  action:
                                    name: chain
                                    typed_config:
                                      '@type': google.protobuf.StringValue
                                      value: external/shop/storage/TLS/443/login.storage.example
                              - predicate:
                                  and_matcher:
                                    predicate:
                                      - single_predicate:
                                          input:
                                            name: sni
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.ServerNameInput}
                                          value_match: {suffix: .storage.example}
                                      - single_predicate:
                                          input:
                                            name: sni
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.ServerNameInput}
                                          value_match: {safe_regex: {google_re2: {}, regex: '[-a-z0-9_.]+'}}
                                on_match:
                                  action:
                                    name: chain
                                    typed_config:
                                      '@type': google.protobuf.StringValue
                                      value: external/shop/storage/TLS/443/*.storage.example
                          on_no_match:
                            action:
                              name: chain
                              typed_config: {'@type': google.protobuf.StringValue, value: others}
                on_no_match:
                  action: {name: chain, typed_config: {'@type': google.protobuf.StringValue, value: http}}
      on_no_match:
        action:
          name: chain
          typed_config: {'@type': google.protobuf.StringValue, value: silent}
    per_connection_buffer_limit_bytes: 65536
    listener_filters:
      - name: tls_inspector
        typed_config: {'@type': envoy.extensions.filters.listener.tls_inspector.v3.TlsInspector}
      - name: http_inspector
        typed_config: {'@type': envoy.extensions.filters.listener.http_inspector.v3.HttpInspector}
      - name: original_dst
        typed_config: {'@type': envoy.extensions.filters.listener.original_dst.v3.OriginalDst}
    listener_filters_timeout: 0s
    continue_on_listener_filters_timeout: true
    internal_listener: {}
  - name: external/entry
    stat_prefix: external
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: egress_denied
              cluster: egress_denied
              idle_timeout: 0s
              access_log:
                - name: egress
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        destination: '%DOWNSTREAM_LOCAL_ADDRESS%'
                        federator: egress denied
                        time: '%START_TIME%'
                - name: signals
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat: {name: failed, tags: [{name: of, value_format: egress/no exception in ||}]}
                        value_fixed: "1"
              max_connect_attempts: 6
              check_drain_close: true
        name: denied
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: outside
              cluster: outside
              idle_timeout: 0s
              check_drain_close: true
        name: outside 192.0.2.0/24 port 443
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.filters.listener.original_dst.local_ip
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_LOCAL_ADDRESS%'}}
                  shared_with_upstream: TRANSITIVE
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external_hop
              cluster: external/443
              idle_timeout: 0s
              check_drain_close: true
        name: external/443
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.filters.listener.original_dst.local_ip
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_LOCAL_ADDRESS%'}}
                  shared_with_upstream: TRANSITIVE
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external_hop
              cluster: external/443/patient
              idle_timeout: 0s
              check_drain_close: true
        name: external/443/patient
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.filters.listener.original_dst.local_ip
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_LOCAL_ADDRESS%'}}
                  shared_with_upstream: TRANSITIVE
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/db/TCP/5432
              idle_timeout: 3600s
              max_connect_attempts: 2
              check_drain_close: true
        name: external/shop/db/TCP/5432
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.filters.listener.original_dst.local_ip
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_LOCAL_ADDRESS%'}}
                  shared_with_upstream: TRANSITIVE
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/db/TCP/5432
              idle_timeout: 3600s
              access_log:
                - name: egress
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        destination: '%DOWNSTREAM_LOCAL_ADDRESS%'
                        externalService: shop/db
                        federator: dry run would deny egress
                        time: '%START_TIME%'
              max_connect_attempts: 2
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: external/shop/db/TCP/5432 dry run
    filter_chain_matcher:
      on_no_match:
        matcher:
          matcher_tree:
            input:
              name: port
              typed_config:
                '@type': envoy.extensions.matching.common_inputs.network.v3.DestinationPortInput
            exact_match_map:
              map:
                "443":
                  matcher:
                    matcher_tree:
                      input:
                        name: address
                        typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.DestinationIPInput}
                      custom_match:
                        name: networks
                        typed_config:
                          '@type': xds.type.matcher.v3.IPMatcher
                          range_matchers:
                            - ranges: [{address_prefix: 192.0.2.0, prefix_len: 24}]
                              on_match:
                                action:
                                  name: chain
                                  typed_config: {'@type': google.protobuf.StringValue, value: external/443}
                    on_no_match:
                      action:
                        name: chain
                        typed_config: {'@type': google.protobuf.StringValue, value: external/443/patient}
                "5432":
                  matcher:
                    matcher_tree:
                      input:
                        name: address
                        typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.DestinationIPInput}
                      custom_match:
                        name: networks
                        typed_config:
                          '@type': xds.type.matcher.v3.IPMatcher
                          range_matchers:
                            - ranges: [{address_prefix: 198.51.100.0, prefix_len: 24}]
                              on_match:
                                action:
                                  name: chain
                                  typed_config: {'@type': google.protobuf.StringValue, value: external/shop/db/TCP/5432}
          on_no_match:
            matcher:
              matcher_tree:
                input:
                  name: address
                  typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.DestinationIPInput}
                custom_match:
                  name: networks
                  typed_config:
                    '@type': xds.type.matcher.v3.IPMatcher
                    range_matchers:
                      - ranges: [{address_prefix: 192.0.2.0, prefix_len: 24}]
                        on_match:
                          matcher:
                            matcher_tree:
                              input:
                                name: port
                                typed_config:
                                  '@type': envoy.extensions.matching.common_inputs.network.v3.DestinationPortInput
                              exact_match_map:
                                map:
                                  "443":
                                    action:
                                      name: chain
                                      typed_config: {'@type': google.protobuf.StringValue, value: outside 192.0.2.0/24 port 443}
              on_no_match:
                action:
                  name: chain
                  typed_config: {'@type': google.protobuf.StringValue, value: denied}
    per_connection_buffer_limit_bytes: 65536
    listener_filters:
      - name: original_dst
        typed_config: {'@type': envoy.extensions.filters.listener.original_dst.v3.OriginalDst}
    internal_listener: {}
  - name: external/others
    stat_prefix: external
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: egress_denied
              cluster: egress_denied
              idle_timeout: 0s
              access_log:
                - name: egress
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        destination: '%DOWNSTREAM_LOCAL_ADDRESS%'
                        federator: egress denied
                        time: '%START_TIME%'
                - name: signals
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat: {name: failed, tags: [{name: of, value_format: egress/no exception in ||}]}
                        value_fixed: "1"
              max_connect_attempts: 6
              check_drain_close: true
        name: denied
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: outside
              cluster: outside
              idle_timeout: 0s
              check_drain_close: true
        name: outside 192.0.2.0/24 port 443
    filter_chain_matcher:
      on_no_match:
        matcher:
          matcher_tree:
            input:
              name: address
              typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.DestinationIPInput}
            custom_match:
              name: networks
              typed_config:
                '@type': xds.type.matcher.v3.IPMatcher
                range_matchers:
                  - ranges: [{address_prefix: 192.0.2.0, prefix_len: 24}]
                    on_match:
                      matcher:
                        matcher_tree:
                          input:
                            name: port
                            typed_config:
                              '@type': envoy.extensions.matching.common_inputs.network.v3.DestinationPortInput
                          exact_match_map:
                            map:
                              "443":
                                action:
                                  name: chain
                                  typed_config: {'@type': google.protobuf.StringValue, value: outside 192.0.2.0/24 port 443}
          on_no_match:
            action:
              name: chain
              typed_config: {'@type': google.protobuf.StringValue, value: denied}
    per_connection_buffer_limit_bytes: 65536
    listener_filters:
      - name: original_dst
        typed_config: {'@type': envoy.extensions.filters.listener.original_dst.v3.OriginalDst}
    internal_listener: {}
  - name: external/shop/db/TCP/5432
    stat_prefix: external
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external_hop
              cluster: external/dialed/db:5432
              idle_timeout: 0s
              access_log:
                - name: signals
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: opened
                          tags:
                            - name: of
                              value_format: external/shop/db/TCP/5432|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%
                        value_fixed: "1"
                    gauges:
                      - stat:
                          name: open
                          tags:
                            - name: of
                              value_format: external/shop/db/TCP/5432|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%
                        value_fixed: "1"
                        add_subtract: {add_log_type: TcpUpstreamConnected, sub_log_type: TcpConnectionEnd}
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 1799}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/db/TCP/5432|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: closed}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: GE, value: {default_value: 1800}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/db/TCP/5432|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: connect-timeout}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 4000}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: external/shop/db/TCP/5432|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%|closed
                            - name: WHY
                              value_format: <%BYTES_SENT% %RESPONSE_FLAGS% %DOWNSTREAM_DETECTED_CLOSE_TYPE% %DOWNSTREAM_LOCAL_CLOSE_REASON%>
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 - Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UF,UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 UF Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
              max_connect_attempts: 2
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: outside
    filter_chain_matcher:
      on_no_match:
        action:
          name: chain
          typed_config: {'@type': google.protobuf.StringValue, value: outside}
    per_connection_buffer_limit_bytes: 65536
    listener_filters:
      - name: original_dst
        typed_config: {'@type': envoy.extensions.filters.listener.original_dst.v3.OriginalDst}
    internal_listener: {}
  - name: inbound
    address: {socket_address: {address: 0.0.0.0, port_value: 27442}}
    filter_chains:
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.filters.listener.original_dst.local_ip
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_LOCAL_ADDRESS%'}}
                  shared_with_upstream: ONCE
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
              stat_prefix: inbound_mtls
              cluster: inbound/callers
              idle_timeout: 0s
              access_log:
                - name: signals
                  filter:
                    or_filter:
                      filters:
                        - metadata_filter:
                            matcher:
                              filter: envoy.filters.listener.tls_inspector
                              path: [{key: failure_reason}]
                              value: {string_match: {exact: ClientHelloNotDetected}}
                            match_if_key_not_found: false
                        - extension_filter:
                            name: envoy.access_loggers.extension_filters.cel
                            typed_config:
                              '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                              expression: connection.requested_server_name != '' && connection.transport_failure_reason.contains('SSL routines')
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags: [{name: of, value_format: refused/%DOWNSTREAM_LOCAL_ADDRESS%|||plaintext}]
                        value_fixed: "1"
                - name: tap
                  filter:
                    and_filter:
                      filters:
                        - or_filter:
                            filters:
                              - metadata_filter:
                                  matcher:
                                    filter: envoy.filters.listener.tls_inspector
                                    path: [{key: failure_reason}]
                                    value: {string_match: {exact: ClientHelloNotDetected}}
                                  match_if_key_not_found: false
                              - extension_filter:
                                  name: envoy.access_loggers.extension_filters.cel
                                  typed_config:
                                    '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                                    expression: connection.requested_server_name != '' && connection.transport_failure_reason.contains('SSL routines')
                        - runtime_filter:
                            runtime_key: federator.tap.served
                            percent_sampled: {denominator: MILLION}
                            use_independent_randomness: true
                  typed_config:
                    '@type': envoy.extensions.access_loggers.open_telemetry.v3.OpenTelemetryAccessLogConfig
                    grpc_service: {envoy_grpc: {cluster_name: federator}, timeout: 2s}
                    disable_builtin_labels: true
                    body:
                      string_value: |2-




                        %DOWNSTREAM_LOCAL_ADDRESS%

                        %START_TIME%
                        %COMMON_DURATION(DS_RX_BEG:DS_TX_END:us)%
                        %DURATION%
                        %RESPONSE_CODE%
                        %GRPC_STATUS_NUMBER%
                        plaintext[ %RESPONSE_FLAGS% %UPSTREAM_PROTOCOL% %DYNAMIC_METADATA(federator.answer:mark)% %DYNAMIC_METADATA(federator.answer:web)% plaintext from %DOWNSTREAM_REMOTE_ADDRESS%

                        %REQ(:METHOD):32%
                        %PATH(NQ:ORIG_OR_PATH):1024%
                    log_name: tap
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
              alpn_protocols: [federator, http/1.1, h2]
            require_client_certificate: true
            disable_stateless_session_resumption: true
            disable_stateful_session_resumption: true
        transport_socket_connect_timeout: 10s
        name: mtls
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.filters.listener.original_dst.local_ip
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_LOCAL_ADDRESS%'}}
                  shared_with_upstream: ONCE
          - name: federator.caller
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: federator.caller
                  factory_key: envoy.hashable_string
                  format_string: {text_format_source: {inline_string: '-'}}
                  shared_with_upstream: ONCE
                - object_key: federator.issuer
                  factory_key: envoy.hashable_string
                  format_string: {text_format_source: {inline_string: '-'}}
                  shared_with_upstream: ONCE
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: inbound_plaintext
              cluster: inbound/callers
              idle_timeout: 0s
              access_log:
                - name: plaintext
                  typed_config:
                    '@type': envoy.extensions.access_loggers.grpc.v3.TcpGrpcAccessLogConfig
                    common_config:
                      log_name: plaintext
                      grpc_service: {envoy_grpc: {cluster_name: federator}}
                      transport_api_version: V3
                      buffer_size_bytes: 0
              max_connect_attempts: 6
              access_log_options: {access_log_flush_interval: 30s, flush_access_log_on_connected: true}
              check_drain_close: true
        name: plaintext
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: inbound_mtls
              cluster: inbound/program
              idle_timeout: 0s
              access_log:
                - name: signals
                  filter:
                    or_filter:
                      filters:
                        - metadata_filter:
                            matcher:
                              filter: envoy.filters.listener.tls_inspector
                              path: [{key: failure_reason}]
                              value: {string_match: {exact: ClientHelloNotDetected}}
                            match_if_key_not_found: false
                        - extension_filter:
                            name: envoy.access_loggers.extension_filters.cel
                            typed_config:
                              '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                              expression: connection.requested_server_name != '' && connection.transport_failure_reason.contains('SSL routines')
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags: [{name: of, value_format: refused/%DOWNSTREAM_LOCAL_ADDRESS%|||plaintext}]
                        value_fixed: "1"
                - name: tap
                  filter:
                    and_filter:
                      filters:
                        - or_filter:
                            filters:
                              - metadata_filter:
                                  matcher:
                                    filter: envoy.filters.listener.tls_inspector
                                    path: [{key: failure_reason}]
                                    value: {string_match: {exact: ClientHelloNotDetected}}
                                  match_if_key_not_found: false
                              - extension_filter:
                                  name: envoy.access_loggers.extension_filters.cel
                                  typed_config:
                                    '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                                    expression: connection.requested_server_name != '' && connection.transport_failure_reason.contains('SSL routines')
                        - runtime_filter:
                            runtime_key: federator.tap.served
                            percent_sampled: {denominator: MILLION}
                            use_independent_randomness: true
                  typed_config:
                    '@type': envoy.extensions.access_loggers.open_telemetry.v3.OpenTelemetryAccessLogConfig
                    grpc_service: {envoy_grpc: {cluster_name: federator}, timeout: 2s}
                    disable_builtin_labels: true
                    body:
                      string_value: |2-




                        %DOWNSTREAM_LOCAL_ADDRESS%

                        %START_TIME%
                        %COMMON_DURATION(DS_RX_BEG:DS_TX_END:us)%
                        %DURATION%
                        %RESPONSE_CODE%
                        %GRPC_STATUS_NUMBER%
                        plaintext[ %RESPONSE_FLAGS% %UPSTREAM_PROTOCOL% %DYNAMIC_METADATA(federator.answer:mark)% %DYNAMIC_METADATA(federator.answer:web)% plaintext from %DOWNSTREAM_REMOTE_ADDRESS%

                        %REQ(:METHOD):32%
                        %PATH(NQ:ORIG_OR_PATH):1024%
                    log_name: tap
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
              alpn_protocols: [federator, http/1.1, h2]
            require_client_certificate: true
            disable_stateless_session_resumption: true
            disable_stateful_session_resumption: true
        transport_socket_connect_timeout: 10s
        name: port 8080 mtls
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: inbound_plaintext
              cluster: inbound/program
              idle_timeout: 0s
              access_log:
                - name: plaintext
                  typed_config:
                    '@type': envoy.extensions.access_loggers.grpc.v3.TcpGrpcAccessLogConfig
                    common_config:
                      log_name: plaintext
                      grpc_service: {envoy_grpc: {cluster_name: federator}}
                      transport_api_version: V3
                      buffer_size_bytes: 0
              max_connect_attempts: 6
              access_log_options: {access_log_flush_interval: 30s, flush_access_log_on_connected: true}
              check_drain_close: true
        name: port 8080 plaintext
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: inbound_mtls
              cluster: inbound/program
              idle_timeout: 0s
              access_log:
                - name: signals
                  filter:
                    or_filter:
                      filters:
                        - metadata_filter:
                            matcher:
                              filter: envoy.filters.listener.tls_inspector
                              path: [{key: failure_reason}]
                              value: {string_match: {exact: ClientHelloNotDetected}}
                            match_if_key_not_found: false
                        - extension_filter:
                            name: envoy.access_loggers.extension_filters.cel
                            typed_config:
                              '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                              expression: connection.requested_server_name != '' && connection.transport_failure_reason.contains('SSL routines')
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags: [{name: of, value_format: refused/%DOWNSTREAM_LOCAL_ADDRESS%|||plaintext}]
                        value_fixed: "1"
                - name: tap
                  filter:
                    and_filter:
                      filters:
                        - or_filter:
                            filters:
                              - metadata_filter:
                                  matcher:
                                    filter: envoy.filters.listener.tls_inspector
                                    path: [{key: failure_reason}]
                                    value: {string_match: {exact: ClientHelloNotDetected}}
                                  match_if_key_not_found: false
                              - extension_filter:
                                  name: envoy.access_loggers.extension_filters.cel
                                  typed_config:
                                    '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                                    expression: connection.requested_server_name != '' && connection.transport_failure_reason.contains('SSL routines')
                        - runtime_filter:
                            runtime_key: federator.tap.served
                            percent_sampled: {denominator: MILLION}
                            use_independent_randomness: true
                  typed_config:
                    '@type': envoy.extensions.access_loggers.open_telemetry.v3.OpenTelemetryAccessLogConfig
                    grpc_service: {envoy_grpc: {cluster_name: federator}, timeout: 2s}
                    disable_builtin_labels: true
                    body:
                      string_value: |2-




                        %DOWNSTREAM_LOCAL_ADDRESS%

                        %START_TIME%
                        %COMMON_DURATION(DS_RX_BEG:DS_TX_END:us)%
                        %DURATION%
                        %RESPONSE_CODE%
                        %GRPC_STATUS_NUMBER%
                        plaintext[ %RESPONSE_FLAGS% %UPSTREAM_PROTOCOL% %DYNAMIC_METADATA(federator.answer:mark)% %DYNAMIC_METADATA(federator.answer:web)% plaintext from %DOWNSTREAM_REMOTE_ADDRESS%

                        %REQ(:METHOD):32%
                        %PATH(NQ:ORIG_OR_PATH):1024%
                    log_name: tap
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
              alpn_protocols: [federator, http/1.1, h2]
            require_client_certificate: true
            disable_stateless_session_resumption: true
            disable_stateful_session_resumption: true
        transport_socket_connect_timeout: 10s
        name: other ports mtls
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: inbound_plaintext
              cluster: inbound/program
              idle_timeout: 0s
              access_log:
                - name: plaintext
                  typed_config:
                    '@type': envoy.extensions.access_loggers.grpc.v3.TcpGrpcAccessLogConfig
                    common_config:
                      log_name: plaintext
                      grpc_service: {envoy_grpc: {cluster_name: federator}}
                      transport_api_version: V3
                      buffer_size_bytes: 0
              max_connect_attempts: 6
              access_log_options: {access_log_flush_interval: 30s, flush_access_log_on_connected: true}
              check_drain_close: true
        name: other ports plaintext
    filter_chain_matcher:
      matcher_tree:
        input:
          name: port
          typed_config:
            '@type': envoy.extensions.matching.common_inputs.network.v3.DestinationPortInput
        exact_match_map:
          map:
            "27442":
              action:
                name: chain
                typed_config: {'@type': google.protobuf.StringValue, value: refused}
            "8080":
              matcher:
                matcher_tree:
                  input:
                    name: alpn
                    typed_config:
                      '@type': envoy.extensions.matching.common_inputs.network.v3.ApplicationProtocolInput
                  prefix_match_map:
                    map:
                      '''federator''':
                        action:
                          name: chain
                          typed_config: {'@type': google.protobuf.StringValue, value: port 8080 mtls}
                on_no_match:
                  action:
                    name: chain
                    typed_config: {'@type': google.protobuf.StringValue, value: port 8080 plaintext}
      on_no_match:
        matcher:
          matcher_tree:
            input:
              name: alpn
              typed_config:
                '@type': envoy.extensions.matching.common_inputs.network.v3.ApplicationProtocolInput
            prefix_match_map:
              map:
                '''federator''':
                  action:
                    name: chain
                    typed_config: {'@type': google.protobuf.StringValue, value: other ports mtls}
          on_no_match:
            action:
              name: chain
              typed_config: {'@type': google.protobuf.StringValue, value: other ports plaintext}
    per_connection_buffer_limit_bytes: 16384
    listener_filters:
      - name: original_dst
        typed_config: {'@type': envoy.extensions.filters.listener.original_dst.v3.OriginalDst}
      - name: tls_inspector
        typed_config: {'@type': envoy.extensions.filters.listener.tls_inspector.v3.TlsInspector}
    listener_filters_timeout: 0.250s
    continue_on_listener_filters_timeout: true
    traffic_direction: INBOUND
    enable_reuse_port: false
    max_connections_to_accept_per_socket_event: 2
    tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
  - name: inbound/callers
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: inbound/program
              cluster: inbound/program
              idle_timeout: 0s
              max_connect_attempts: 6
              check_drain_close: true
        name: port 8080 spiffe://acme.example/ns/*
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: inbound/program
              cluster: inbound/program
              idle_timeout: 0s
              max_connect_attempts: 6
              check_drain_close: true
        name: port 8080 plaintext
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: denied
              route_config:
                name: denied
                virtual_hosts:
                  - name: denied
                    domains: ['*']
                    routes:
                      - match: {prefix: /}
                        direct_response:
                          status: 403
                          body:
                            inline_string: |
                              federator: a policy denies this caller; "federator explain NAMESPACE/POD ADDRESS:PORT" shows which. For a caller on a machine, pass its identity and --machine
                    request_body_buffer_limit: "65536"
              http_filters:
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
              common_http_protocol_options: {max_headers_count: 10000, max_requests_per_connection: 1}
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
                initial_stream_window_size: 1048576
                initial_connection_window_size: 1073741824
                override_stream_error_on_invalid_http_message: true
                max_header_field_size_kb: 256
              server_header_transformation: PASS_THROUGH
              max_request_headers_kb: 1024
              stream_idle_timeout: 0s
              stream_flush_timeout: 300s
              request_headers_timeout: 60s
              delayed_close_timeout: 0s
              access_log:
                - name: tap
                  filter:
                    runtime_filter:
                      runtime_key: federator.tap.served
                      percent_sampled: {denominator: MILLION}
                      use_independent_randomness: true
                  typed_config:
                    '@type': envoy.extensions.access_loggers.open_telemetry.v3.OpenTelemetryAccessLogConfig
                    grpc_service: {envoy_grpc: {cluster_name: federator}, timeout: 2s}
                    disable_builtin_labels: true
                    body:
                      string_value: |2-




                        %DOWNSTREAM_LOCAL_ADDRESS%
                        %FILTER_STATE(federator.caller:PLAIN)%
                        %START_TIME%
                        %COMMON_DURATION(DS_RX_BEG:DS_TX_END:us)%
                        %DURATION%
                        %RESPONSE_CODE%
                        %GRPC_STATUS_NUMBER%
                        %RESPONSE_CODE_DETAILS%[ %RESPONSE_FLAGS% %UPSTREAM_PROTOCOL% %DYNAMIC_METADATA(federator.answer:mark)% %DYNAMIC_METADATA(federator.answer:web)% %UPSTREAM_TRANSPORT_FAILURE_REASON%

                        %REQ(:METHOD):32%
                        %PATH(NQ:ORIG_OR_PATH):1024%
                    log_name: tap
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
        name: port 8080 denied
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: inbound/program
              cluster: inbound/program
              idle_timeout: 0s
              max_connect_attempts: 6
              check_drain_close: true
        name: other ports spiffe://acme.example/ns/*
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: inbound/program
              cluster: inbound/program
              idle_timeout: 0s
              max_connect_attempts: 6
              check_drain_close: true
        name: other ports plaintext
    filter_chain_matcher:
      matcher_tree:
        input:
          name: port
          typed_config:
            '@type': envoy.extensions.matching.common_inputs.network.v3.DestinationPortInput
        exact_match_map:
          map:
            "27442":
              action:
                name: chain
                typed_config: {'@type': google.protobuf.StringValue, value: refused}
            "8080":
              matcher:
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
                            value: port 8080 spiffe://acme.example/ns/*
                    - predicate:
                        single_predicate:
                          input:
                            name: caller
                            typed_config:
                              '@type': envoy.extensions.matching.common_inputs.network.v3.FilterStateInput
                              key: federator.caller
                          value_match: {exact: '-'}
                      on_match:
                        action:
                          name: chain
                          typed_config: {'@type': google.protobuf.StringValue, value: port 8080 plaintext}
                on_no_match:
                  action:
                    name: chain
                    typed_config: {'@type': google.protobuf.StringValue, value: port 8080 denied}
      on_no_match:
        matcher:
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
                      value: other ports spiffe://acme.example/ns/*
              - predicate:
                  single_predicate:
                    input:
                      name: caller
                      typed_config:
                        '@type': envoy.extensions.matching.common_inputs.network.v3.FilterStateInput
                        key: federator.caller
                    value_match: {exact: '-'}
                on_match:
                  action:
                    name: chain
                    typed_config: {'@type': google.protobuf.StringValue, value: other ports plaintext}
          on_no_match:
            action:
              name: chain
              typed_config: {'@type': google.protobuf.StringValue, value: refused}
    per_connection_buffer_limit_bytes: 16384
    listener_filters:
      - name: original_dst
        typed_config: {'@type': envoy.extensions.filters.listener.original_dst.v3.OriginalDst}
    traffic_direction: INBOUND
    internal_listener: {}
  - name: outbound
    address: {socket_address: {address: 127.0.0.1, port_value: 27441}}
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: egress_denied
              cluster: egress_denied
              idle_timeout: 0s
              access_log:
                - name: egress
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        destination: '%DOWNSTREAM_LOCAL_ADDRESS%'
                        federator: egress denied
                        time: '%START_TIME%'
                - name: signals
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat: {name: failed, tags: [{name: of, value_format: egress/no exception in ||}]}
                        value_fixed: "1"
              max_connect_attempts: 6
              check_drain_close: true
        name: denied
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: outside
              cluster: outside
              idle_timeout: 0s
              check_drain_close: true
        name: outside 192.0.2.0/24 port 443
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.filters.listener.original_dst.local_ip
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_LOCAL_ADDRESS%'}}
                  shared_with_upstream: TRANSITIVE
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external_hop
              cluster: external/443
              idle_timeout: 0s
              check_drain_close: true
        name: external/443
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.filters.listener.original_dst.local_ip
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_LOCAL_ADDRESS%'}}
                  shared_with_upstream: TRANSITIVE
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external_hop
              cluster: external/443/patient
              idle_timeout: 0s
              check_drain_close: true
        name: external/443/patient
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.filters.listener.original_dst.local_ip
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_LOCAL_ADDRESS%'}}
                  shared_with_upstream: TRANSITIVE
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/db/TCP/5432
              idle_timeout: 3600s
              max_connect_attempts: 2
              check_drain_close: true
        name: external/shop/db/TCP/5432
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.filters.listener.original_dst.local_ip
                  format_string: {text_format_source: {inline_string: '%DOWNSTREAM_LOCAL_ADDRESS%'}}
                  shared_with_upstream: TRANSITIVE
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: external
              cluster: external/shop/db/TCP/5432
              idle_timeout: 3600s
              access_log:
                - name: egress
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        destination: '%DOWNSTREAM_LOCAL_ADDRESS%'
                        externalService: shop/db
                        federator: dry run would deny egress
                        time: '%START_TIME%'
              max_connect_attempts: 2
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: external/shop/db/TCP/5432 dry run
      - filters:
          - name: destination
            typed_config:
              '@type': envoy.extensions.filters.network.set_filter_state.v3.Config
              on_new_connection:
                - object_key: envoy.tcp_proxy.cluster
                  format_string: {text_format_source: {inline_string: dst/%DOWNSTREAM_LOCAL_ADDRESS%}}
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: mesh
              cluster: mesh
              on_demand: {odcds_config: {ads: {}, resource_api_version: V3}, timeout: 20s}
              idle_timeout: 0s
              access_log:
                - name: signals
                  filter: {log_type_filter: {types: [TcpUpstreamConnected]}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: opened
                          tags:
                            - name: of
                              value_format: '%CLUSTER_METADATA(federator:target)%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%'
                        value_fixed: "1"
                    gauges:
                      - stat:
                          name: open
                          tags:
                            - name: of
                              value_format: '%CLUSTER_METADATA(federator:target)%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%'
                        value_fixed: "1"
                        add_subtract: {add_log_type: TcpUpstreamConnected, sub_log_type: TcpConnectionEnd}
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 1799}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: '%CLUSTER_METADATA(federator:target)%|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%'
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: closed}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {response_flag_filter: {flags: [URX, UH, UO, NC, NR, DF]}}
                        - {duration_filter: {comparison: {op: GE, value: {default_value: 1800}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: '%CLUSTER_METADATA(federator:target)%|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%'
                            - name: WHY
                              value_format: '%UPSTREAM_TRANSPORT_FAILURE_REASON%'
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: certificate_has_expired}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: not_yet_valid}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-expired}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: 'verify_cert_failed:_SAN'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-wrong-name}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: CERTIFICATE_VERIFY_FAILED}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-untrusted}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_CERTIFICATE}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: _ALERT_UNKNOWN_CA}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-caller-rejected}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: SSL_routines}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: tls-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: Connection_refused}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connection-refused}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '{connection_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: connect_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: connect-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: TLS_error}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: closed}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      update_tag: {new_tag_value: connect-timeout}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - {duration_filter: {comparison: {op: LE, value: {default_value: 4000}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: '%CLUSTER_METADATA(federator:target)%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%|closed'
                            - name: WHY
                              value_format: <%BYTES_SENT% %RESPONSE_FLAGS% %DOWNSTREAM_DETECTED_CLOSE_TYPE% %DOWNSTREAM_LOCAL_CLOSE_REASON%>
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 - Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: '<0 UF,UR '}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: reset}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 UF Normal >}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - or_filter:
                            filters:
                              - {response_flag_filter: {}}
                              - {duration_filter: {comparison: {op: GE, value: {default_value: 900}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 64
                      max_gauges: 64
                      max_histograms: 64
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden-unknown
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - {name: of, value_format: '%CLUSTER_METADATA(federator:unknown_port)%'}
                            - name: WHY
                              value_format: <%BYTES_SENT% %CLUSTER_METADATA(federator:unknown_port)%
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 unknown/port/}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: other}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - {log_type_filter: {types: [TcpConnectionEnd]}}
                        - and_filter:
                            filters:
                              - {duration_filter: {comparison: {op: GE, value: {default_value: 900}}}}
                              - {duration_filter: {comparison: {op: LE, value: {default_value: 61000}}}}
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stats.v3.Config
                    stats_scope:
                      max_counters: 2000
                      max_gauges: 2000
                      max_histograms: 2000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden
                    counters:
                      - stat:
                          name: failed
                          tags:
                            - name: of
                              value_format: '%CLUSTER_METADATA(federator:dialed)%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%|mute'
                            - name: WHY
                              value_format: <%BYTES_SENT% %BYTES_RECEIVED% %RESPONSE_FLAGS%>
                              rules:
                                matcher_list:
                                  matchers:
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: <0 0 ->}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: silent}
                                on_no_match:
                                  action:
                                    name: word
                                    typed_config:
                                      '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                      drop_stat: {}
                        value_fixed: "1"
              max_connect_attempts: 6
              backoff_options: {base_interval: 0.050s}
              access_log_options: {flush_access_log_on_connected: true}
              check_drain_close: true
        name: mesh
    filter_chain_matcher:
      matcher_tree:
        input:
          name: address
          typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.DestinationIPInput}
        custom_match:
          name: networks
          typed_config:
            '@type': xds.type.matcher.v3.IPMatcher
            range_matchers:
              - ranges:
                  - {address_prefix: 127.0.0.0, prefix_len: 8}
                  - {address_prefix: '::1', prefix_len: 128}
                on_match:
                  action:
                    name: chain
                    typed_config: {'@type': google.protobuf.StringValue, value: refused}
              - ranges:
                  - {address_prefix: 10.1.0.0, prefix_len: 24}
                  - {address_prefix: 10.96.0.0, prefix_len: 16}
                on_match:
                  action: {name: chain, typed_config: {'@type': google.protobuf.StringValue, value: mesh}}
      on_no_match:
        matcher:
          matcher_tree:
            input:
              name: port
              typed_config:
                '@type': envoy.extensions.matching.common_inputs.network.v3.DestinationPortInput
            exact_match_map:
              map:
                "443":
                  matcher:
                    matcher_tree:
                      input:
                        name: address
                        typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.DestinationIPInput}
                      custom_match:
                        name: networks
                        typed_config:
                          '@type': xds.type.matcher.v3.IPMatcher
                          range_matchers:
                            - ranges: [{address_prefix: 192.0.2.0, prefix_len: 24}]
                              on_match:
                                action:
                                  name: chain
                                  typed_config: {'@type': google.protobuf.StringValue, value: external/443}
                    on_no_match:
                      action:
                        name: chain
                        typed_config: {'@type': google.protobuf.StringValue, value: external/443/patient}
                "5432":
                  matcher:
                    matcher_tree:
                      input:
                        name: address
                        typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.DestinationIPInput}
                      custom_match:
                        name: networks
                        typed_config:
                          '@type': xds.type.matcher.v3.IPMatcher
                          range_matchers:
                            - ranges: [{address_prefix: 198.51.100.0, prefix_len: 24}]
                              on_match:
                                action:
                                  name: chain
                                  typed_config: {'@type': google.protobuf.StringValue, value: external/shop/db/TCP/5432}
          on_no_match:
            matcher:
              matcher_tree:
                input:
                  name: address
                  typed_config: {'@type': envoy.extensions.matching.common_inputs.network.v3.DestinationIPInput}
                custom_match:
                  name: networks
                  typed_config:
                    '@type': xds.type.matcher.v3.IPMatcher
                    range_matchers:
                      - ranges: [{address_prefix: 192.0.2.0, prefix_len: 24}]
                        on_match:
                          matcher:
                            matcher_tree:
                              input:
                                name: port
                                typed_config:
                                  '@type': envoy.extensions.matching.common_inputs.network.v3.DestinationPortInput
                              exact_match_map:
                                map:
                                  "443":
                                    action:
                                      name: chain
                                      typed_config: {'@type': google.protobuf.StringValue, value: outside 192.0.2.0/24 port 443}
              on_no_match:
                action:
                  name: chain
                  typed_config: {'@type': google.protobuf.StringValue, value: denied}
    per_connection_buffer_limit_bytes: 16384
    listener_filters:
      - name: original_dst
        typed_config: {'@type': envoy.extensions.filters.listener.original_dst.v3.OriginalDst}
    traffic_direction: OUTBOUND
    enable_reuse_port: false
    max_connections_to_accept_per_socket_event: 2
routes:
  - name: external/443
    virtual_hosts:
      - name: external/shop/unlisted/HTTP/443/api.payments.example
        domains:
          - api.payments.example
          - api.payments.example:*
          - api.payments.example.
          - api.payments.example.:*
        routes:
          - match: {prefix: /}
            direct_response:
              status: 403
              body:
                inline_string: |
                  federator: no EgressPolicy of the namespace allows externalservice/shop/unlisted; add it to allow[].externalServices
        metadata: {filter_metadata: {federator: {target: external/shop/unlisted/HTTP/443}}}
      - name: external/443/ambiguous
        domains:
          - api
          - api,*
          - api.payments
          - api.payments,*
          - api.payments.example,*
          - api.payments.example.,*
          - 'api.payments.example.:'
          - 'api.payments.example:'
          - 'api.payments:'
          - api.payments:*
          - 'api:'
          - api:*
        routes:
          - match: {prefix: /}
            direct_response:
              status: 503
              body:
                inline_string: |
                  federator: this host may stand for one of an ExternalService with tls, so the request is not sent in plaintext; write the full name of the server, in one Host header
      - name: external/443
        domains: ['*']
        routes:
          - match: {connect_matcher: {}}
            route: {cluster: external/others, timeout: 0s}
            typed_per_filter_config: {retry_resets: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}}
            request_headers_to_add:
              - header: {key: x-forwarded-proto, value: '%REQ(x-federator-proto)%'}
                append_action: OVERWRITE_IF_EXISTS_OR_ADD
            request_headers_to_remove: [x-forwarded-proto]
          - match: {prefix: /}
            route: {cluster: external/others, timeout: 0s}
            typed_per_filter_config: {retry_resets: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}}
            request_headers_to_add:
              - header: {key: x-forwarded-proto, value: '%REQ(x-federator-proto)%'}
                append_action: OVERWRITE_IF_EXISTS_OR_ADD
            request_headers_to_remove: [x-forwarded-proto]
    request_headers_to_remove: [x-federator-proto]
  - name: external/443/patient
    virtual_hosts:
      - name: external/shop/unlisted/HTTP/443/api.payments.example
        domains:
          - api.payments.example
          - api.payments.example:*
          - api.payments.example.
          - api.payments.example.:*
        routes:
          - match: {prefix: /}
            direct_response:
              status: 403
              body:
                inline_string: |
                  federator: no EgressPolicy of the namespace allows externalservice/shop/unlisted; add it to allow[].externalServices
        metadata: {filter_metadata: {federator: {target: external/shop/unlisted/HTTP/443}}}
      - name: external/443/ambiguous
        domains:
          - api
          - api,*
          - api.payments
          - api.payments,*
          - api.payments.example,*
          - api.payments.example.,*
          - 'api.payments.example.:'
          - 'api.payments.example:'
          - 'api.payments:'
          - api.payments:*
          - 'api:'
          - api:*
        routes:
          - match: {prefix: /}
            direct_response:
              status: 503
              body:
                inline_string: |
                  federator: this host may stand for one of an ExternalService with tls, so the request is not sent in plaintext; write the full name of the server, in one Host header
      - name: external/443/patient
        domains: ['*']
        routes:
          - match: {connect_matcher: {}}
            route: {cluster: external/others, timeout: 0s}
            typed_per_filter_config: {retry_resets: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}}
            request_headers_to_add:
              - header: {key: x-forwarded-proto, value: '%REQ(x-federator-proto)%'}
                append_action: OVERWRITE_IF_EXISTS_OR_ADD
            request_headers_to_remove: [x-forwarded-proto]
          - match: {prefix: /}
            route: {cluster: external/others, timeout: 0s}
            typed_per_filter_config: {retry_resets: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}}
            request_headers_to_add:
              - header: {key: x-forwarded-proto, value: '%REQ(x-federator-proto)%'}
                append_action: OVERWRITE_IF_EXISTS_OR_ADD
            request_headers_to_remove: [x-forwarded-proto]
    request_headers_to_remove: [x-federator-proto]
clusters:
  - name: dst/10.96.9.9:443
    alt_stat_name: destination
    connect_timeout: 2s
    per_connection_buffer_limit_bytes: 65536
    load_assignment:
      cluster_name: dst/10.96.9.9:443
      endpoints:
        - lb_endpoints:
            - endpoint: {address: {envoy_internal_address: {server_listener_name: 'dst/10.96.9.9:443'}}}
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
  - name: external/443
    connect_timeout: 2s
    per_connection_buffer_limit_bytes: 65536
    load_assignment:
      cluster_name: external/443
      endpoints:
        - lb_endpoints:
            - endpoint: {address: {envoy_internal_address: {server_listener_name: external/443}}}
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    transport_socket:
      name: internal
      typed_config:
        '@type': envoy.extensions.transport_sockets.internal_upstream.v3.InternalUpstreamTransport
        transport_socket:
          name: raw
          typed_config: {'@type': envoy.extensions.transport_sockets.raw_buffer.v3.RawBuffer}
  - name: external/443/patient
    connect_timeout: 2s
    per_connection_buffer_limit_bytes: 65536
    load_assignment:
      cluster_name: external/443/patient
      endpoints:
        - lb_endpoints:
            - endpoint:
                address: {envoy_internal_address: {server_listener_name: external/443/patient}}
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    transport_socket:
      name: internal
      typed_config:
        '@type': envoy.extensions.transport_sockets.internal_upstream.v3.InternalUpstreamTransport
        transport_socket:
          name: raw
          typed_config: {'@type': envoy.extensions.transport_sockets.raw_buffer.v3.RawBuffer}
  - name: external/dialed/db:5432
    type: ORIGINAL_DST
    connect_timeout: 2s
    lb_policy: CLUSTER_PROVIDED
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    cleanup_interval: 60s
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 19, keepalive_time: 45, keepalive_interval: 45}
  - name: external/entry
    connect_timeout: 2s
    per_connection_buffer_limit_bytes: 65536
    load_assignment:
      cluster_name: external/entry
      endpoints:
        - lb_endpoints:
            - endpoint: {address: {envoy_internal_address: {server_listener_name: external/entry}}}
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    transport_socket:
      name: internal
      typed_config:
        '@type': envoy.extensions.transport_sockets.internal_upstream.v3.InternalUpstreamTransport
        transport_socket:
          name: raw
          typed_config: {'@type': envoy.extensions.transport_sockets.raw_buffer.v3.RawBuffer}
  - name: external/others
    connect_timeout: 2s
    per_connection_buffer_limit_bytes: 65536
    load_assignment:
      cluster_name: external/others
      endpoints:
        - lb_endpoints:
            - endpoint: {address: {envoy_internal_address: {server_listener_name: external/others}}}
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        common_http_protocol_options: {idle_timeout: 60s, max_headers_count: 10000, max_response_headers_kb: 1024}
        use_downstream_protocol_config:
          http_protocol_options:
            header_key_format:
              stateful_formatter:
                name: preserve_case
                typed_config:
                  '@type': envoy.extensions.http.header_formatters.preserve_case.v3.PreserveCaseFormatterConfig
                  forward_reason_phrase: true
            enable_trailers: true
          http2_protocol_options: {max_header_field_size_kb: 256}
    transport_socket:
      name: internal
      typed_config:
        '@type': envoy.extensions.transport_sockets.internal_upstream.v3.InternalUpstreamTransport
        transport_socket:
          name: raw
          typed_config: {'@type': envoy.extensions.transport_sockets.raw_buffer.v3.RawBuffer}
    connection_pool_per_downstream_connection: true
  - name: external/shop/db/TCP/5432
    connect_timeout: 2s
    per_connection_buffer_limit_bytes: 65536
    load_assignment:
      cluster_name: external/shop/db/TCP/5432
      endpoints:
        - lb_endpoints:
            - endpoint:
                address: {envoy_internal_address: {server_listener_name: external/shop/db/TCP/5432}}
    circuit_breakers:
      thresholds:
        - max_connections: 10
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    transport_socket:
      name: internal
      typed_config:
        '@type': envoy.extensions.transport_sockets.internal_upstream.v3.InternalUpstreamTransport
        transport_socket:
          name: raw
          typed_config: {'@type': envoy.extensions.transport_sockets.raw_buffer.v3.RawBuffer}
  - name: external/shop/storage/TLS/443/*.storage.example
    cluster_type:
      name: envoy.clusters.dynamic_forward_proxy
      typed_config:
        '@type': envoy.extensions.clusters.dynamic_forward_proxy.v3.ClusterConfig
        dns_cache_config:
          name: external
          dns_lookup_family: V4_ONLY
          typed_dns_resolver_config:
            name: envoy.network.dns_resolver.cares
            typed_config:
              '@type': envoy.extensions.network.dns_resolver.cares.v3.CaresDnsResolverConfig
              dns_resolver_options: {no_default_search_domain: true}
    connect_timeout: 10s
    lb_policy: CLUSTER_PROVIDED
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 19, keepalive_time: 45, keepalive_interval: 45}
  - name: external/shop/storage/TLS/443/login.storage.example
    cluster_type:
      name: envoy.cluster.dns
      typed_config:
        '@type': envoy.extensions.clusters.dns.v3.DnsCluster
        dns_failure_refresh_rate: {base_interval: 1s}
        respect_dns_ttl: true
        typed_dns_resolver_config:
          name: envoy.network.dns_resolver.cares
          typed_config:
            '@type': envoy.extensions.network.dns_resolver.cares.v3.CaresDnsResolverConfig
            dns_resolver_options: {no_default_search_domain: true}
        dns_lookup_family: V4_ONLY
        all_addresses_in_single_endpoint: true
    connect_timeout: 10s
    load_assignment:
      cluster_name: external/shop/storage/TLS/443/login.storage.example
      endpoints:
        - lb_endpoints:
            - endpoint: {address: {socket_address: {address: login.storage.example, port_value: 443}}}
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    wait_for_warm_on_init: false
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 19, keepalive_time: 45, keepalive_interval: 45}
  - name: inbound/callers
    connect_timeout: 2s
    per_connection_buffer_limit_bytes: 16384
    load_assignment:
      cluster_name: inbound/callers
      endpoints:
        - lb_endpoints:
            - endpoint: {address: {envoy_internal_address: {server_listener_name: inbound/callers}}}
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    transport_socket:
      name: internal
      typed_config:
        '@type': envoy.extensions.transport_sockets.internal_upstream.v3.InternalUpstreamTransport
        transport_socket:
          name: raw
          typed_config: {'@type': envoy.extensions.transport_sockets.raw_buffer.v3.RawBuffer}
  - name: inbound/program
    type: ORIGINAL_DST
    connect_timeout: 10s
    per_connection_buffer_limit_bytes: 16384
    lb_policy: CLUSTER_PROVIDED
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        common_http_protocol_options: {idle_timeout: 1s, max_headers_count: 10000, max_response_headers_kb: 1024}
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
            initial_stream_window_size: 65536
            initial_connection_window_size: 1073741824
            connection_keepalive: {interval: 300s, timeout: 20s}
            max_header_field_size_kb: 256
    cleanup_interval: 60s
    upstream_bind_config:
      socket_options:
        - {description: SO_PRIORITY, level: "1", name: "12", int_value: "5"}
        - {description: SO_RCVBUF, level: "1", name: "8", int_value: "65536"}
        - {description: TCP_NOTSENT_LOWAT, level: "6", name: "25", int_value: "65536"}
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
  - name: outside
    alt_stat_name: outside
    type: ORIGINAL_DST
    connect_timeout: 120s
    per_connection_buffer_limit_bytes: 16384
    lb_policy: CLUSTER_PROVIDED
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    cleanup_interval: 60s
    upstream_bind_config:
      socket_options: [{description: TCP_NOTSENT_LOWAT, level: "6", name: "25", int_value: "65536"}]
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 19, keepalive_time: 45, keepalive_interval: 45}
  - name: outside/10.96.9.9:443
    alt_stat_name: destination
    connect_timeout: 120s
    per_connection_buffer_limit_bytes: 16384
    load_assignment:
      cluster_name: outside/10.96.9.9:443
      endpoints:
        - lb_endpoints:
            - {endpoint: {address: {socket_address: {address: 10.96.9.9, port_value: 443}}}}
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 2147483647
          max_retries: 2147483647
    upstream_bind_config:
      socket_options: [{description: TCP_NOTSENT_LOWAT, level: "6", name: "25", int_value: "65536"}]
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 19, keepalive_time: 45, keepalive_interval: 45}
