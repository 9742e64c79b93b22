listeners:
  - name: observed/checkout.shop
    stat_prefix: observed
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: observed
              scoped_routes:
                name: tables
                scope_key_builder: {fragments: [{header_value_extractor: {name: x-federator-hop, index: 0}}]}
                rds_config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
                scoped_rds:
                  scoped_rds_config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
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
              tracing:
                custom_tags:
                  - tag: http.url
                    value: '%REQ(X-FORWARDED-PROTO?:SCHEME)%://%REQ(:AUTHORITY)%%PATH(NQ:ORIG_OR_PATH):256%'
                  - {tag: federator.caller, value: 'spiffe://acme.example/ns/shop/sa/edge-gateway'}
                  - tag: federator.destination_region
                    value: '%UPSTREAM_METADATA(federator:region)%'
                  - {tag: federator.service, value: shop/checkout}
                  - {tag: federator.side, value: client}
                  - {tag: federator.source_region, value: west}
                provider:
                  name: envoy.tracers.opentelemetry
                  typed_config:
                    '@type': envoy.config.trace.v3.OpenTelemetryConfig
                    grpc_service:
                      envoy_grpc: {cluster_name: 'collector/10.1.0.99:4317', authority: '10.1.0.99:4317'}
                    service_name: edge-gateway.shop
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
                              value_format: checkout.shop|%UPSTREAM_HOST_NAME%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%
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
                              value_format: checkout.shop|%COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:at"},{"command":"UPSTREAM_HOST_NAME","param":""}]})%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%,mark=%DYNAMIC_METADATA(federator.answer:mark)%,web=%DYNAMIC_METADATA(federator.answer:web)%,status=%RESPONSE_CODE%,cluster=%UPSTREAM_CLUSTER_RAW%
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
                              value_format: checkout.shop|%UPSTREAM_HOST_NAME%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%
                        unit: Milliseconds
                        value_format: '%DURATION%'
                - name: tap
                  filter:
                    runtime_filter:
                      runtime_key: federator.tap.calls.shop/checkout
                      percent_sampled: {denominator: MILLION}
                      use_independent_randomness: true
                  typed_config:
                    '@type': envoy.extensions.access_loggers.open_telemetry.v3.OpenTelemetryAccessLogConfig
                    grpc_service: {envoy_grpc: {cluster_name: federator}, timeout: 2s}
                    disable_builtin_labels: true
                    body:
                      string_value: |-
                        checkout.shop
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
              generate_request_id: true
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
              strip_trailing_host_dot: true
        name: federator
    per_connection_buffer_limit_bytes: 65536
    traffic_direction: OUTBOUND
    internal_listener: {}
  - name: port-80
    address: {socket_address: {address: 0.0.0.0, port_value: 80}}
    stat_prefix: port-80
    filter_chains:
      - filters:
          - name: http
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: port-80
              scoped_routes:
                name: tables
                scope_key_builder: {fragments: [{header_value_extractor: {name: x-federator-table, index: 0}}]}
                rds_config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
                scoped_rds:
                  scoped_rds_config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
              http_filters:
                - name: table_by_host
                  typed_config: {'@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutation}
                  disabled: true
                - name: table_by_host_again
                  typed_config:
                    '@type': envoy.extensions.filters.http.set_filter_state.v3.Config
                    clear_route_cache: true
                  disabled: true
                - name: table_by_path
                  typed_config: {'@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutation}
                  disabled: true
                - name: table_by_path_again
                  typed_config:
                    '@type': envoy.extensions.filters.http.set_filter_state.v3.Config
                    clear_route_cache: true
                  disabled: true
                - name: cors_vary
                  typed_config: {'@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutation}
                  disabled: true
                - name: cors
                  typed_config: {'@type': envoy.extensions.filters.http.cors.v3.Cors}
                  disabled: true
                - name: edge_request_id
                  typed_config: {'@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutation}
                  disabled: true
                - name: edge_addresses
                  typed_config: {'@type': envoy.extensions.filters.http.rbac.v3.RBAC}
                  disabled: true
                - name: edge_list_names
                  typed_config: {'@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutation}
                  disabled: true
                - name: edge_address_lists
                  config_discovery:
                    config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
                    type_urls: [envoy.extensions.filters.http.rbac.v3.RBAC]
                  disabled: true
                - name: edge_login
                  typed_config:
                    '@type': envoy.extensions.common.matching.v3.ExtensionWithMatcher
                    extension_config:
                      name: edge_login
                      typed_config: {'@type': envoy.extensions.filters.http.composite.v3.Composite}
                  disabled: true
                - name: edge_jwt
                  config_discovery:
                    config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
                    type_urls: [envoy.extensions.filters.http.jwt_authn.v3.JwtAuthentication]
                  disabled: true
                - name: edge_identity
                  config_discovery:
                    config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
                    type_urls: [envoy.extensions.filters.http.lua.v3.Lua]
                  disabled: true
                - name: edge_claims
                  typed_config: {'@type': envoy.extensions.filters.http.rbac.v3.RBAC}
                  disabled: true
                - name: edge_body
                  typed_config:
                    '@type': envoy.extensions.common.matching.v3.ExtensionWithMatcher
                    extension_config:
                      name: edge_body
                      typed_config: {'@type': envoy.extensions.filters.http.composite.v3.Composite}
                  disabled: true
                - name: edge_flood
                  typed_config:
                    '@type': envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
                    stat_prefix: edge_flood
                  disabled: true
                - name: regional_limit
                  typed_config:
                    '@type': envoy.extensions.filters.http.ratelimit.v3.RateLimit
                    domain: service
                    timeout: 0.500s
                    rate_limited_as_resource_exhausted: true
                    rate_limit_service:
                      grpc_service:
                        envoy_grpc: {cluster_name: federator}
                        retry_policy:
                          retry_back_off: {base_interval: 0.001s, max_interval: 60s}
                          num_retries: 2
                          retry_on: connect-failure,refused-stream,reset,unavailable
                          retry_host_predicate:
                            - name: envoy.retry_host_predicates.previous_hosts
                              typed_config: {'@type': envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
                          host_selection_retry_max_attempts: "5"
                      transport_api_version: V3
                    status_on_error: {code: ServiceUnavailable}
                    enable_retry_after_header: true
                  disabled: true
                - name: regional_limit_closed
                  typed_config:
                    '@type': envoy.extensions.filters.http.ratelimit.v3.RateLimit
                    domain: service
                    timeout: 0.500s
                    failure_mode_deny: true
                    rate_limited_as_resource_exhausted: true
                    rate_limit_service:
                      grpc_service:
                        envoy_grpc: {cluster_name: federator}
                        retry_policy:
                          retry_back_off: {base_interval: 0.001s, max_interval: 60s}
                          num_retries: 2
                          retry_on: connect-failure,refused-stream,reset,unavailable
                          retry_host_predicate:
                            - name: envoy.retry_host_predicates.previous_hosts
                              typed_config: {'@type': envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
                          host_selection_retry_max_attempts: "5"
                      transport_api_version: V3
                    status_on_error: {code: ServiceUnavailable}
                    enable_retry_after_header: true
                  disabled: true
                - name: edge_brotli
                  typed_config:
                    '@type': envoy.extensions.filters.http.compressor.v3.Compressor
                    compressor_library:
                      name: edge_brotli
                      typed_config: {'@type': envoy.extensions.compression.brotli.compressor.v3.Brotli}
                    response_direction_config:
                      common_config:
                        enabled: {default_value: false, runtime_key: edge_brotli}
                        min_content_length: 256
                        content_type_matcher:
                          - safe_regex:
                              google_re2: {max_program_size: 20000}
                              regex: (?i)text/(?:html|plain|css|xml|(?:x-)?(?:javascript|js)|ecmascript|jscript)|application/(?:(?:x-)?(?:javascript|json)|ecmascript|xml|grpc-web(?:\+proto)?)|[a-z]+/(?:[^g]|g[^r]|gr[^p]|grp[^c]).*\+(?:json|xml)
                      weaken_etag_on_compress: true
                      uncompressible_response_codes: [206]
                    choose_first: true
                  disabled: true
                - name: edge_gzip
                  typed_config:
                    '@type': envoy.extensions.filters.http.compressor.v3.Compressor
                    compressor_library:
                      name: edge_gzip
                      typed_config: {'@type': envoy.extensions.compression.gzip.compressor.v3.Gzip}
                    response_direction_config:
                      common_config:
                        enabled: {default_value: false, runtime_key: edge_gzip}
                        min_content_length: 256
                        content_type_matcher:
                          - safe_regex:
                              google_re2: {max_program_size: 20000}
                              regex: (?i)text/(?:html|plain|css|xml|(?:x-)?(?:javascript|js)|ecmascript|jscript)|application/(?:(?:x-)?(?:javascript|json)|ecmascript|xml|grpc-web(?:\+proto)?)|[a-z]+/(?:[^g]|g[^r]|gr[^p]|grp[^c]).*\+(?:json|xml)
                      weaken_etag_on_compress: true
                      uncompressible_response_codes: [206]
                  disabled: true
                - name: edge_cache
                  typed_config:
                    '@type': envoy.extensions.common.matching.v3.ExtensionWithMatcher
                    extension_config:
                      name: edge_cache
                      typed_config: {'@type': envoy.extensions.filters.http.composite.v3.Composite}
                  disabled: true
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
              common_http_protocol_options:
                idle_timeout: 660s
                max_headers_count: 256
                headers_with_underscores_action: DROP_HEADER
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
                ignore_http_11_upgrade:
                  - safe_regex:
                      google_re2: {max_program_size: 20000}
                      regex: (?i)(?:|[^stw].*|s(?:|[^p].*|p(?:|[^d].*|d(?:|[^y].*|y(?:|[^/].*|/(?:|[^3].*|3(?:|[^\.].*|\.(?:|[^1].*|1(?:.+))))))))|t(?:|[^c].*|c(?:|[^p].*|p(?:.+)))|w(?:|[^e].*|e(?:|[^b].*|b(?:|[^s].*|s(?:|[^o].*|o(?:|[^c].*|c(?:|[^k].*|k(?:|[^e].*|e(?:|[^t].*|t(?:.+))))))))))
              http2_protocol_options:
                max_concurrent_streams: 256
                initial_stream_window_size: 262144
                initial_connection_window_size: 1048576
                override_stream_error_on_invalid_http_message: true
              server_header_transformation: PASS_THROUGH
              max_request_headers_kb: 64
              stream_idle_timeout: 300s
              stream_flush_timeout: 300s
              request_headers_timeout: 30s
              delayed_close_timeout: 0s
              access_log:
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - status_code_filter:
                            comparison:
                              op: GE
                              value: {default_value: 1000, runtime_key: federator.count_once_from_status}
                        - and_filter:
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
                              value_format: '%COALESCE({"operators":["UPSTREAM_CLUSTER_RAW","RESPONSE_CODE"]})%|%UPSTREAM_HOST_NAME%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,gatewayRoute=%ROUTE_NAME%'
                        unit: Microseconds
                        value_format: '%COMMON_DURATION(DS_RX_BEG:DS_TX_BEG:us)%'
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - status_code_filter:
                            comparison:
                              op: LE
                              value: {default_value: 1000, runtime_key: federator.count_once_from_status}
                        - and_filter:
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
                              value_format: '%COALESCE({"operators":["UPSTREAM_CLUSTER_RAW","RESPONSE_CODE"]})%|%UPSTREAM_HOST_NAME%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%'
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
                              value_format: '%COALESCE({"operators":["UPSTREAM_CLUSTER_RAW","RESPONSE_CODE"]})%|%COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:at"},{"command":"UPSTREAM_HOST_NAME","param":""}]})%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,mark=%DYNAMIC_METADATA(federator.answer:mark)%,web=%DYNAMIC_METADATA(federator.answer:web)%,status=%RESPONSE_CODE%,jwt=%METADATA(ROUTE:federator.guards:jwt):120%,apiKeys=%METADATA(ROUTE:federator.guards:apiKeys):120%,rules=%METADATA(ROUTE:federator.guards:rules):120%,rateLimits=%METADATA(ROUTE:federator.guards:rateLimits):120%,externalAuth=%METADATA(ROUTE:federator.guards:externalAuth):120%,externalProcessor=%METADATA(ROUTE:federator.guards:externalProcessor):120%'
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
                                          value_match: {contains: ' ext_authz_denied'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: edge-auth-denied}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' ext_proc_error_per-message_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: processor-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' ext_proc_error'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: processor-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' spurious_message'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: processor-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' unhandled_message'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: processor-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' header_mutation_'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: processor-failed}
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
                              value_format: '%COALESCE({"operators":["UPSTREAM_CLUSTER_RAW","RESPONSE_CODE"]})%|%UPSTREAM_HOST_NAME%|%UPSTREAM_TLS_VERSION%|%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%'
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
                        %COALESCE({"operators":["UPSTREAM_CLUSTER_RAW","RESPONSE_CODE"]})%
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
                - name: signals
                  filter:
                    and_filter:
                      filters:
                        - status_code_filter:
                            comparison:
                              op: LE
                              value: {default_value: 1000, runtime_key: federator.count_once_from_status}
                        - and_filter:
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
                      max_counters: 1000
                      max_gauges: 1000
                      max_histograms: 1000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden-rules
                    histograms:
                      - stat:
                          name: answered
                          tags:
                            - name: of
                              value_format: observed/rule/%COALESCE({"operators":["UPSTREAM_CLUSTER_RAW","RESPONSE_CODE"]})%|%UPSTREAM_HOST_NAME%|%UPSTREAM_TLS_VERSION%|+%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%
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
                      max_counters: 1000
                      max_gauges: 1000
                      max_histograms: 1000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden-rules
                    histograms:
                      - stat:
                          name: answered
                          tags:
                            - name: of
                              value_format: observed/rule/%COALESCE({"operators":["UPSTREAM_CLUSTER_RAW","RESPONSE_CODE"]})%|%COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"federator.answer:at"},{"command":"UPSTREAM_HOST_NAME","param":""}]})%|%UPSTREAM_TLS_VERSION%|+%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%,mark=%DYNAMIC_METADATA(federator.answer:mark)%,web=%DYNAMIC_METADATA(federator.answer:web)%,status=%RESPONSE_CODE%,jwt=%METADATA(ROUTE:federator.guards:jwt):120%,apiKeys=%METADATA(ROUTE:federator.guards:apiKeys):120%,rules=%METADATA(ROUTE:federator.guards:rules):120%,rateLimits=%METADATA(ROUTE:federator.guards:rateLimits):120%,externalAuth=%METADATA(ROUTE:federator.guards:externalAuth):120%,externalProcessor=%METADATA(ROUTE:federator.guards:externalProcessor):120%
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
                                          value_match: {contains: ' ext_authz_denied'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: edge-auth-denied}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' ext_proc_error_per-message_timeout'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: processor-timeout}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' ext_proc_error'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: processor-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' spurious_message'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: processor-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' unhandled_message'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: processor-failed}
                                    - predicate:
                                        single_predicate:
                                          input:
                                            name: text
                                            typed_config: {'@type': envoy.extensions.matching.common_inputs.stats.v3.StatTagValueInput}
                                          value_match: {contains: ' header_mutation_'}
                                      on_match:
                                        action:
                                          name: word
                                          typed_config:
                                            '@type': envoy.extensions.matching.actions.transform_stat.v3.TransformStat
                                            update_tag: {new_tag_value: processor-failed}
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
                      max_counters: 1000
                      max_gauges: 1000
                      max_histograms: 1000
                      enable_eviction: true
                      prefix: golden
                      sharing_name: golden-rules
                    histograms:
                      - stat:
                          name: other
                          tags:
                            - name: of
                              value_format: observed/rule/%COALESCE({"operators":["UPSTREAM_CLUSTER_RAW","RESPONSE_CODE"]})%|%UPSTREAM_HOST_NAME%|%UPSTREAM_TLS_VERSION%|+%UPSTREAM_PROTOCOL%|%RESP(:STATUS):1%|%GRPC_STATUS_NUMBER%|%RESPONSE_FLAGS%,route=%ROUTE_NAME%
                        unit: Milliseconds
                        value_format: '%DURATION%'
              use_remote_address: true
              early_header_mutation_extensions:
                - name: client
                  typed_config:
                    '@type': envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                    mutations:
                      - remove_on_match:
                          key_matcher:
                            safe_regex:
                              google_re2: {max_program_size: 20000}
                              regex: cf-connecting-ip|client-ip|fastly-client-ip|forwarded|forwarded-for|true-client-ip|x-client-ip|x-cluster-client-ip|x-envoy-\C*|x-federator-\C*|x-forwarded\C*|x-original-forwarded-for|x-original-url|x-real-ip|x-rewrite-url|x-verified-\C*
                - name: headers
                  typed_config:
                    '@type': envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                    mutations:
                      - append:
                          header: {key: x-federator-table, value: port-80}
                          append_action: OVERWRITE_IF_EXISTS_OR_ADD
              generate_request_id: false
              proxy_100_continue: true
              upgrade_configs: [{upgrade_type: websocket}, {upgrade_type: spdy/3.1}, {upgrade_type: tcp}]
              normalize_path: true
              merge_slashes: true
              path_with_escaped_slashes_action: UNESCAPE_AND_REDIRECT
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
                  - filter:
                      extension_filter:
                        name: cel
                        typed_config:
                          '@type': envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                          expression: response.code_details == 'ext_authz_denied' && response.code < 300
                    status_code: 503
                    body:
                      inline_string: |
                        federator: the authorization server has neither allowed nor denied the request; only status 200 allows it
                    headers_to_add:
                      - header: {key: x-federator-cause, value: protocol-error}
                        append_action: OVERWRITE_IF_EXISTS_OR_ADD
              strip_trailing_host_dot: true
        name: http
    per_connection_buffer_limit_bytes: 262144
    listener_filters_timeout: 10s
    connection_balance_config: {exact_balance: {}}
    enable_reuse_port: false
    max_connections_to_accept_per_socket_event: 2
routes:
  - name: observed/checkout.shop/fd0a31d4453f4bd8
    virtual_hosts:
      - name: observed/checkout.shop/fd0a31d4453f4bd8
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
              weighted_clusters:
                clusters:
                  - name: checkout.shop:8080/split-to-checkout.shop/ingress-http2
                    weight: 80000000
                  - name: checkout.shop:8080/split-to-checkout-v2.shop/ingress-http2
                    weight: 20000000
              timeout: 5s
              retry_policy:
                retry_on: connect-failure,refused-stream,reset-before-request,reset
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
              max_stream_duration: {max_stream_duration: 5.100s}
            typed_per_filter_config: {retry_resets: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}}
          - match: {prefix: /}
            route:
              weighted_clusters:
                clusters:
                  - name: checkout.shop:8080/split-to-checkout.shop/ingress-http2
                    weight: 80000000
                  - name: checkout.shop:8080/split-to-checkout-v2.shop/ingress-http2
                    weight: 20000000
              timeout: 5s
              retry_policy:
                retry_on: connect-failure,refused-stream,reset-before-request
                num_retries: 5
                retry_priority:
                  name: priorities
                  typed_config:
                    '@type': envoy.extensions.retry.priority.previous_priorities.v3.PreviousPrioritiesConfig
                    update_frequency: 1
                retry_host_predicate:
                  - name: hosts
                    typed_config: {'@type': envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
                host_selection_retry_max_attempts: "6"
              max_stream_duration: {max_stream_duration: 5.100s}
            typed_per_filter_config:
              repeat_once: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}
              retry_resets: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}
    request_headers_to_add:
      - header: {key: x-federator-source-region, value: west}
        append_action: OVERWRITE_IF_EXISTS_OR_ADD
        keep_empty_value: true
    request_headers_to_remove: [x-federator-hop]
  - name: port-80
    virtual_hosts:
      - name: '*'
        domains: ['*']
        routes:
          - match:
              safe_regex: {google_re2: {max_program_size: 20000}, regex: '.*/(\.\.?;|;[^/]*/).*'}
              headers: [{name: ':path', string_match: {contains: ;}}]
            direct_response:
              status: 400
              body: {inline_string: "federator: the semicolon makes this path ambiguous\n"}
          - match:
              prefix: /
              headers:
                - name: :authority
                  string_match:
                    safe_regex:
                      google_re2: {max_program_size: 20000}
                      regex: (?:[-\w]+(?:\.[-\w]+)*|\[[0-9A-Fa-f:.]+\])(?::[0-9]*)?
                  invert_match: true
            direct_response: {status: 400, body: {inline_string: "federator: the host is invalid\n"}}
          - name: rule 1 of grpcroute/shop/calls
            match:
              prefix: /
              headers:
                - name: :method
                  string_match:
                    safe_regex:
                      google_re2: {max_program_size: 20000}
                      regex: GET|HEAD|OPTIONS|TRACE|PUT|DELETE
            route:
              cluster: observed/checkout.shop
              timeout: 0s
              retry_policy:
                retry_on: connect-failure,refused-stream,reset-before-request,reset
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
            typed_per_filter_config: {retry_resets: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}}
            request_headers_to_add:
              - header: {key: x-federator-hop, value: observed/checkout.shop/fd0a31d4453f4bd8}
                append_action: OVERWRITE_IF_EXISTS_OR_ADD
                keep_empty_value: true
          - name: rule 1 of grpcroute/shop/calls
            match: {prefix: /}
            route:
              cluster: observed/checkout.shop
              timeout: 0s
              retry_policy:
                retry_on: connect-failure,refused-stream,reset-before-request
                num_retries: 5
                retry_priority:
                  name: priorities
                  typed_config:
                    '@type': envoy.extensions.retry.priority.previous_priorities.v3.PreviousPrioritiesConfig
                    update_frequency: 1
                retry_host_predicate:
                  - name: hosts
                    typed_config: {'@type': envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
                host_selection_retry_max_attempts: "6"
            typed_per_filter_config:
              repeat_once: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}
              retry_resets: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}
            request_headers_to_add:
              - header: {key: x-federator-hop, value: observed/checkout.shop/fd0a31d4453f4bd8}
                append_action: OVERWRITE_IF_EXISTS_OR_ADD
                keep_empty_value: true
    request_headers_to_remove:
      - x-federator-table
      - x-federator-listener
      - x-federator-client
      - x-federator-lists
    ignore_port_in_host_matching: true
clusters:
  - name: checkout.shop:8080/split-to-checkout-v2.shop/ingress-http2
    alt_stat_name: checkout_shop:8080/split-to-checkout-v2_shop/ingress-http2
    type: EDS
    eds_cluster_config: {eds_config: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}}
    connect_timeout: 0.900s
    per_connection_buffer_limit_bytes: 16384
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
        explicit_http_config:
          http2_protocol_options:
            initial_stream_window_size: 1048576
            initial_connection_window_size: 1073741824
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
    upstream_bind_config:
      socket_options: [{description: TCP_NOTSENT_LOWAT, level: "6", name: "25", int_value: "65536"}]
    common_lb_config:
      healthy_panic_threshold: {value: 1}
      locality_weighted_lb_config: {}
      update_merge_window: 0s
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
    lrs_server: {self: {}}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
  - name: checkout.shop:8080/split-to-checkout.shop/ingress-http2
    alt_stat_name: checkout_shop:8080/split-to-checkout_shop/ingress-http2
    type: EDS
    eds_cluster_config: {eds_config: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}}
    connect_timeout: 0.900s
    per_connection_buffer_limit_bytes: 16384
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
        explicit_http_config:
          http2_protocol_options:
            initial_stream_window_size: 1048576
            initial_connection_window_size: 1073741824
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
    upstream_bind_config:
      socket_options: [{description: TCP_NOTSENT_LOWAT, level: "6", name: "25", int_value: "65536"}]
    common_lb_config:
      healthy_panic_threshold: {value: 1}
      locality_weighted_lb_config: {}
      update_merge_window: 0s
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
    lrs_server: {self: {}}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
  - name: collector/10.1.0.99:4317
    connect_timeout: 2s
    load_assignment:
      cluster_name: collector/10.1.0.99:4317
      endpoints:
        - lb_endpoints:
            - endpoint: {address: {socket_address: {address: 10.1.0.99, port_value: 4317}}}
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        '@type': envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config:
          http2_protocol_options: {connection_keepalive: {interval: 300s, timeout: 20s}}
    wait_for_warm_on_init: false
  - name: observed/checkout.shop
    alt_stat_name: observed/checkout_shop
    connect_timeout: 2s
    per_connection_buffer_limit_bytes: 65536
    load_assignment:
      cluster_name: observed/checkout.shop
      endpoints:
        - lb_endpoints:
            - endpoint:
                address: {envoy_internal_address: {server_listener_name: observed/checkout.shop}}
                hostname: /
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
endpoints:
  - cluster_name: checkout.shop:8080/split-to-checkout-v2.shop/ingress-http2
    endpoints:
      - locality: {region: west, zone: a, sub_zone: west-1@shop/checkout-v2}
        lb_endpoints:
          - endpoint:
              address: {socket_address: {address: 10.1.0.21, port_value: 8080}}
              hostname: west/west-1/shop/checkout-v2
            health_status: HEALTHY
            metadata:
              filter_metadata: {federator: {at: west/west-1/shop/checkout-v2, region: west}}
        load_balancing_weight: 1000000
      - locality: {region: west, zone: a, sub_zone: west-1}
        lb_endpoints:
          - endpoint:
              address: {socket_address: {address: 10.1.0.11, port_value: 8080}}
              hostname: west/west-1
            health_status: HEALTHY
            metadata: {filter_metadata: {federator: {at: west/west-1, region: west}}}
          - endpoint:
              address: {socket_address: {address: 10.1.0.12, port_value: 8080}}
              hostname: west/west-1
            health_status: HEALTHY
            metadata: {filter_metadata: {federator: {at: west/west-1, region: west}}}
        load_balancing_weight: 1000
        priority: 1
      - locality: {region: east, zone: a, sub_zone: east-1}
        lb_endpoints:
          - endpoint:
              address: {socket_address: {address: 10.2.0.11, port_value: 8080}}
              hostname: east/east-1
            health_status: HEALTHY
            metadata: {filter_metadata: {federator: {at: east/east-1, region: east}}}
        load_balancing_weight: 1000
        priority: 2
    policy: {overprovisioning_factor: 1000000}
  - cluster_name: checkout.shop:8080/split-to-checkout.shop/ingress-http2
    endpoints:
      - locality: {region: west, zone: a, sub_zone: west-1}
        lb_endpoints:
          - endpoint:
              address: {socket_address: {address: 10.1.0.11, port_value: 8080}}
              hostname: west/west-1
            health_status: HEALTHY
            metadata: {filter_metadata: {federator: {at: west/west-1, region: west}}}
          - endpoint:
              address: {socket_address: {address: 10.1.0.12, port_value: 8080}}
              hostname: west/west-1
            health_status: HEALTHY
            metadata: {filter_metadata: {federator: {at: west/west-1, region: west}}}
        load_balancing_weight: 1000000
      - locality: {region: east, zone: a, sub_zone: east-1}
        lb_endpoints:
          - endpoint:
              address: {socket_address: {address: 10.2.0.11, port_value: 8080}}
              hostname: east/east-1
            health_status: HEALTHY
            metadata: {filter_metadata: {federator: {at: east/east-1, region: east}}}
        load_balancing_weight: 1000
        priority: 1
      - locality: {region: west, zone: a, sub_zone: west-1@shop/checkout-v2}
        lb_endpoints:
          - endpoint:
              address: {socket_address: {address: 10.1.0.21, port_value: 8080}}
              hostname: west/west-1/shop/checkout-v2
            health_status: HEALTHY
            metadata:
              filter_metadata: {federator: {at: west/west-1/shop/checkout-v2, region: west}}
        load_balancing_weight: 1000
        priority: 2
    policy: {overprovisioning_factor: 1000000}
