listeners:
  - name: port-443
    address: {socket_address: {address: 0.0.0.0, port_value: 443}}
    stat_prefix: port-443
    filter_chains:
      - filters:
          - name: http
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: port-443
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
                          header: {key: x-federator-table, value: port-443}
                          append_action: OVERWRITE_IF_EXISTS_OR_ADD
                - name: headers
                  typed_config:
                    '@type': envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                    mutations:
                      - append:
                          header: {key: x-federator-listener, value: '*'}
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
        transport_socket:
          name: envoy.transport_sockets.tls
          typed_config:
            '@type': envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
            common_tls_context:
              tls_params: {tls_minimum_protocol_version: TLSv1_2, tls_maximum_protocol_version: TLSv1_3}
              tls_certificate_sds_secret_configs: [{name: keypair/shop/any, sds_config: {ads: {}, resource_api_version: V3}}]
              alpn_protocols: [h2, http/1.1]
        transport_socket_connect_timeout: 10s
        name: '*'
      - filter_chain_match: {server_names: [shop.example.com]}
        filters:
          - name: http
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: port-443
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
                          header: {key: x-federator-table, value: port-443}
                          append_action: OVERWRITE_IF_EXISTS_OR_ADD
                - name: headers
                  typed_config:
                    '@type': envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                    mutations:
                      - append:
                          header: {key: x-federator-listener, value: shop.example.com}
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
        transport_socket:
          name: envoy.transport_sockets.tls
          typed_config:
            '@type': envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
            common_tls_context:
              tls_params: {tls_minimum_protocol_version: TLSv1_2, tls_maximum_protocol_version: TLSv1_3}
              tls_certificate_sds_secret_configs: [{name: keypair/shop/shop, sds_config: {ads: {}, resource_api_version: V3}}]
              alpn_protocols: [h2, http/1.1]
        transport_socket_connect_timeout: 10s
        name: shop.example.com
    per_connection_buffer_limit_bytes: 262144
    listener_filters:
      - name: tls_inspector
        typed_config: {'@type': envoy.extensions.filters.listener.tls_inspector.v3.TlsInspector}
    listener_filters_timeout: 10s
    connection_balance_config: {exact_balance: {}}
    enable_reuse_port: false
    max_connections_to_accept_per_socket_event: 2
routes:
  - name: port-443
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
              headers: [{name: x-federator-listener, string_match: {exact: '*'}, invert_match: true}]
            direct_response:
              status: 421
              body: {inline_string: "federator: this host needs a connection of its own\n"}
      - name: shop.example.com
        domains: [shop.example.com]
        routes:
          - match:
              prefix: /
              headers:
                - {name: ':authority', string_match: {contains: ':'}}
                - name: :authority
                  string_match:
                    safe_regex: {google_re2: {max_program_size: 20000}, regex: '\[[!-~]*|[!-9;-~]*(?::[0-9]*)?'}
                  invert_match: true
            direct_response: {status: 400, body: {inline_string: "federator: the host is invalid\n"}}
          - match:
              safe_regex: {google_re2: {max_program_size: 20000}, regex: '.*/(\.\.?;|;[^/]*/).*'}
              headers: [{name: ':path', string_match: {contains: ;}}]
            direct_response:
              status: 400
              body: {inline_string: "federator: the semicolon makes this path ambiguous\n"}
          - match:
              prefix: /
              headers:
                - name: x-federator-listener
                  string_match: {exact: shop.example.com}
                  invert_match: true
            direct_response:
              status: 421
              body: {inline_string: "federator: this host needs a connection of its own\n"}
          - name: rule 1 of httproute/shop/storefront
            match:
              path_separated_prefix: /api
              runtime_fraction: {default_value: {numerator: 900000, denominator: MILLION}}
              headers: [{name: ':method', string_match: {exact: PUT}}]
            route:
              cluster: checkout.shop:8080/ingress-http1
              timeout: 600s
              idle_timeout: 0s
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
            typed_per_filter_config:
              cors:
                '@type': envoy.extensions.filters.http.cors.v3.CorsPolicy
                allow_origin_string_match:
                  - safe_regex:
                      google_re2: {max_program_size: 20000}
                      regex: https://[-a-z0-9_.]+\.example\.com
                allow_methods: PUT
                max_age: "5"
                allow_credentials: false
                forward_not_matching_preflights: false
              cors_vary:
                '@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutationPerRoute
                mutations: {response_mutations: [{append: {header: {key: vary, value: Origin}}}]}
          - name: rule 1 of httproute/shop/storefront
            match:
              path_separated_prefix: /api
              headers: [{name: ':method', string_match: {exact: PUT}}]
            direct_response:
              status: 500
              body:
                inline_string: |
                  federator: this route has an invalid backend or policy; its status has the reason
            typed_per_filter_config:
              cors:
                '@type': envoy.extensions.filters.http.cors.v3.CorsPolicy
                allow_origin_string_match:
                  - safe_regex:
                      google_re2: {max_program_size: 20000}
                      regex: https://[-a-z0-9_.]+\.example\.com
                allow_methods: PUT
                max_age: "5"
                allow_credentials: false
                forward_not_matching_preflights: false
              cors_vary:
                '@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutationPerRoute
                mutations: {response_mutations: [{append: {header: {key: vary, value: Origin}}}]}
          - match:
              path_separated_prefix: /api
              headers:
                - {name: ':method', string_match: {exact: OPTIONS}}
                - {name: access-control-request-method, string_match: {exact: PUT}}
            route: {cluster: missing-backend, cluster_not_found_response_code: NOT_FOUND}
            typed_per_filter_config:
              cors:
                '@type': envoy.extensions.filters.http.cors.v3.CorsPolicy
                allow_origin_string_match:
                  - safe_regex:
                      google_re2: {max_program_size: 20000}
                      regex: https://[-a-z0-9_.]+\.example\.com
                allow_methods: PUT
                max_age: "5"
                allow_credentials: false
                forward_not_matching_preflights: false
              cors_vary:
                '@type': envoy.extensions.filters.http.header_mutation.v3.HeaderMutationPerRoute
                mutations: {response_mutations: [{append: {header: {key: vary, value: Origin}}}]}
          - name: rule 2 of httproute/shop/storefront
            match:
              path_separated_prefix: /old
              headers:
                - name: :authority
                  string_match: {safe_regex: {google_re2: {max_program_size: 20000}, regex: '.*:[0-9]+'}}
            redirect:
              port_redirect: 443
              regex_rewrite:
                pattern: {google_re2: {max_program_size: 20000}, regex: ^/old}
                substitution: /new
              response_code: FOUND
          - name: rule 2 of httproute/shop/storefront
            match: {path_separated_prefix: /old}
            redirect:
              regex_rewrite:
                pattern: {google_re2: {max_program_size: 20000}, regex: ^/old}
                substitution: /new
              response_code: FOUND
          - name: rule 3 of httproute/shop/storefront
            match:
              prefix: /
              headers:
                - name: :method
                  string_match:
                    safe_regex:
                      google_re2: {max_program_size: 20000}
                      regex: GET|HEAD|OPTIONS|TRACE|PUT|DELETE
            route:
              cluster: checkout.shop:8080/ingress-http1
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
              request_mirror_policies:
                - cluster: checkout-v2.shop:8080/ingress-http1/mirror
                  runtime_fraction: {default_value: {numerator: 1000000, denominator: MILLION}}
                  disable_shadow_host_suffix_append: true
            typed_per_filter_config: {retry_resets: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}}
          - name: rule 3 of httproute/shop/storefront
            match: {prefix: /}
            route:
              cluster: checkout.shop:8080/ingress-http1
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
              request_mirror_policies:
                - cluster: checkout-v2.shop:8080/ingress-http1/mirror
                  runtime_fraction: {default_value: {numerator: 1000000, denominator: MILLION}}
                  disable_shadow_host_suffix_append: true
            typed_per_filter_config:
              repeat_once: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}
              retry_resets: {'@type': envoy.config.route.v3.FilterConfig, disabled: true}
    request_headers_to_remove:
      - x-federator-table
      - x-federator-listener
      - x-federator-client
      - x-federator-lists
    ignore_port_in_host_matching: true
secrets:
  - name: authorities/system
    validation_context: {trusted_ca: {filename: /etc/ssl/certs/ca-certificates.crt}}
  - name: keypair/shop/any
    tls_certificate:
      certificate_chain: {filename: /etc/federator/certificates/shop/any/tls.crt}
      private_key: {filename: /etc/federator/certificates/shop/any/tls.key}
      watched_directory: {path: /etc/federator/certificates/shop/any, watch_modify: true}
  - name: keypair/shop/shop
    tls_certificate:
      certificate_chain: {filename: /etc/federator/certificates/shop/shop/tls.crt}
      private_key: {filename: /etc/federator/certificates/shop/shop/tls.key}
      watched_directory: {path: /etc/federator/certificates/shop/shop, watch_modify: true}
clusters:
  - name: checkout-v2.shop:8080/ingress-http1/mirror
    alt_stat_name: checkout-v2_shop:8080/ingress-http1/mirror
    type: EDS
    eds_cluster_config: {eds_config: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}}
    connect_timeout: 2s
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
        common_http_protocol_options: {idle_timeout: 300s, max_headers_count: 10000, max_response_headers_kb: 1024}
        explicit_http_config:
          http_protocol_options:
            header_key_format:
              stateful_formatter:
                name: preserve_case
                typed_config:
                  '@type': envoy.extensions.http.header_formatters.preserve_case.v3.PreserveCaseFormatterConfig
                  forward_reason_phrase: true
            enable_trailers: true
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
    transport_socket:
      name: envoy.transport_sockets.tls
      typed_config:
        '@type': envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
        common_tls_context:
          tls_params: {tls_minimum_protocol_version: TLSv1_2, tls_maximum_protocol_version: TLSv1_3}
          combined_validation_context:
            default_validation_context:
              match_typed_subject_alt_names: [{san_type: DNS, matcher: {exact: v2.example.com}}]
            validation_context_sds_secret_config: {name: authorities/system, sds_config: {ads: {}, resource_api_version: V3}}
        sni: v2.example.com
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
    lrs_server: {self: {}}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
  - name: checkout.shop:8080/ingress-http1
    alt_stat_name: checkout_shop:8080/ingress-http1
    type: EDS
    eds_cluster_config: {eds_config: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}}
    connect_timeout: 1.800s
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
        common_http_protocol_options: {idle_timeout: 300s, max_headers_count: 10000, max_response_headers_kb: 1024}
        explicit_http_config:
          http_protocol_options:
            header_key_format:
              stateful_formatter:
                name: preserve_case
                typed_config:
                  '@type': envoy.extensions.http.header_formatters.preserve_case.v3.PreserveCaseFormatterConfig
                  forward_reason_phrase: true
            enable_trailers: true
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
              match_typed_subject_alt_names: [{san_type: URI, matcher: {exact: 'spiffe://acme.example/ns/shop/sa/checkout'}}]
            validation_context_sds_secret_config:
              name: bundle
              sds_config: {path_config_source: {path: /run/svid/envoy-bundle.json}}
        max_session_keys: 0
    upstream_connection_options:
      tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
    lrs_server: {self: {}}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
endpoints:
  - cluster_name: checkout-v2.shop:8080/ingress-http1/mirror
    endpoints:
      - locality: {region: west, zone: a, sub_zone: west-1}
        lb_endpoints:
          - endpoint: {address: {socket_address: {address: 10.1.0.21, port_value: 8080}}}
            health_status: HEALTHY
        load_balancing_weight: 1000000
  - cluster_name: checkout.shop:8080/ingress-http1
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
        load_balancing_weight: 1000000
        priority: 1
