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
              route_config:
                name: server/10.1.0.11:8080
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
              http_filters:
                - name: callers
                  typed_config:
                    '@type': envoy.extensions.filters.http.rbac.v3.RBAC
                    rules:
                      policies:
                        anyone:
                          permissions:
                            - not_rule:
                                or_rules:
                                  rules:
                                    - url_path:
                                        path:
                                          safe_regex:
                                            google_re2: {max_program_size: 100000}
                                            regex: /(?:%20)*[aA][dD][mM][iI][nN](?:\.|%20)*(?:/[^?]*)?(?:\?[^#]*)?
                                    - not_rule:
                                        url_path:
                                          path:
                                            safe_regex:
                                              google_re2: {max_program_size: 100000}
                                              regex: (?:/|(?:/(?:\.|%20)*(?:[-A-Za-z0-9_~:@!$&'()*+,=\[\]|]|%(?:2[1246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|%(?:2[0-246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))*)+/?)(?:\?[^#]*)?
                          principals: [{any: true}]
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
        name: spiffe://acme.example/ns/shop/sa/frontend
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: server
              route_config:
                name: server/10.1.0.11:8080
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
              http_filters:
                - name: callers
                  typed_config:
                    '@type': envoy.extensions.filters.http.rbac.v3.RBAC
                    rules:
                      policies:
                        anyone:
                          permissions:
                            - and_rules:
                                rules:
                                  - not_rule:
                                      or_rules:
                                        rules:
                                          - url_path:
                                              path:
                                                safe_regex:
                                                  google_re2: {max_program_size: 100000}
                                                  regex: /(?:%20)*[aA][dD][mM][iI][nN](?:\.|%20)*(?:/[^?]*)?(?:\?[^#]*)?
                                          - not_rule:
                                              url_path:
                                                path:
                                                  safe_regex:
                                                    google_re2: {max_program_size: 100000}
                                                    regex: (?:/|(?:/(?:\.|%20)*(?:[-A-Za-z0-9_~:@!$&'()*+,=\[\]|]|%(?:2[1246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|%(?:2[0-246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))*)+/?)(?:\?[^#]*)?
                                  - or_rules:
                                      rules:
                                        - and_rules:
                                            rules:
                                              - url_path:
                                                  path:
                                                    safe_regex:
                                                      google_re2: {max_program_size: 100000}
                                                      regex: /shop\.Checkout/GetOrder(?:\?[^#]*)?
                                              - url_path:
                                                  path:
                                                    safe_regex:
                                                      google_re2: {max_program_size: 100000}
                                                      regex: (?:/|(?:/(?:\.|%20)*(?:[-A-Za-z0-9_~:@!$&'()*+,=\[\]|]|%(?:2[1246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|%(?:2[0-246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))*)+/?)(?:\?[^#]*)?
                                        - and_rules:
                                            rules:
                                              - {header: {name: ':method', string_match: {exact: GET}}}
                                              - and_rules:
                                                  rules:
                                                    - url_path:
                                                        path:
                                                          safe_regex:
                                                            google_re2: {max_program_size: 100000}
                                                            regex: /orders(?:/[^?]*)?(?:\?[^#]*)?
                                                    - url_path:
                                                        path:
                                                          safe_regex:
                                                            google_re2: {max_program_size: 100000}
                                                            regex: (?:/|(?:/(?:\.|%20)*(?:[-A-Za-z0-9_~:@!$&'()*+,=\[\]|]|%(?:2[1246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|%(?:2[0-246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))*)+/?)(?:\?[^#]*)?
                          principals: [{any: true}]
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
        name: spiffe://acme.example/ns/billing/sa/batch
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: server
              route_config:
                name: server/10.1.0.11:8080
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
              http_filters:
                - name: callers
                  typed_config:
                    '@type': envoy.extensions.filters.http.rbac.v3.RBAC
                    rules:
                      policies:
                        anyone:
                          permissions:
                            - and_rules:
                                rules:
                                  - not_rule:
                                      or_rules:
                                        rules:
                                          - url_path:
                                              path:
                                                safe_regex:
                                                  google_re2: {max_program_size: 100000}
                                                  regex: /(?:%20)*[aA][dD][mM][iI][nN](?:\.|%20)*(?:/[^?]*)?(?:\?[^#]*)?
                                          - not_rule:
                                              url_path:
                                                path:
                                                  safe_regex:
                                                    google_re2: {max_program_size: 100000}
                                                    regex: (?:/|(?:/(?:\.|%20)*(?:[-A-Za-z0-9_~:@!$&'()*+,=\[\]|]|%(?:2[1246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|%(?:2[0-246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))*)+/?)(?:\?[^#]*)?
                                  - or_rules:
                                      rules:
                                        - and_rules:
                                            rules:
                                              - url_path:
                                                  path:
                                                    safe_regex:
                                                      google_re2: {max_program_size: 100000}
                                                      regex: /shop\.Checkout/GetOrder(?:\?[^#]*)?
                                              - url_path:
                                                  path:
                                                    safe_regex:
                                                      google_re2: {max_program_size: 100000}
                                                      regex: (?:/|(?:/(?:\.|%20)*(?:[-A-Za-z0-9_~:@!$&'()*+,=\[\]|]|%(?:2[1246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|%(?:2[0-246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))*)+/?)(?:\?[^#]*)?
                                        - and_rules:
                                            rules:
                                              - {header: {name: ':method', string_match: {exact: GET}}}
                                              - and_rules:
                                                  rules:
                                                    - url_path:
                                                        path:
                                                          safe_regex:
                                                            google_re2: {max_program_size: 100000}
                                                            regex: /orders(?:/[^?]*)?(?:\?[^#]*)?
                                                    - url_path:
                                                        path:
                                                          safe_regex:
                                                            google_re2: {max_program_size: 100000}
                                                            regex: (?:/|(?:/(?:\.|%20)*(?:[-A-Za-z0-9_~:@!$&'()*+,=\[\]|]|%(?:2[1246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|%(?:2[0-246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))*)+/?)(?:\?[^#]*)?
                          principals: [{any: true}]
                    shadow_rules: {}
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
              access_log:
                - name: dry_run
                  filter:
                    and_filter:
                      filters:
                        - metadata_filter:
                            matcher:
                              filter: envoy.filters.http.rbac
                              path: [{key: shadow_engine_result}]
                              value: {string_match: {exact: denied}}
                            match_if_key_not_found: false
                        - metadata_filter:
                            matcher:
                              filter: envoy.filters.http.rbac
                              path: [{key: enforced_engine_result}]
                              value: {string_match: {exact: allowed}}
                            match_if_key_not_found: false
                  typed_config:
                    '@type': envoy.extensions.access_loggers.stream.v3.StderrAccessLog
                    log_format:
                      json_format:
                        caller: '%FILTER_STATE(federator.caller:PLAIN)%'
                        federator: dry run would deny
                        method: '%REQ(:METHOD)%'
                        path: '%PATH(NQ:PATH)%'
                        server: 10.1.0.11:8080
                        time: '%START_TIME%'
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
        name: spiffe://acme.example/ns/billing/sa/batch (dry run)
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: server
              route_config:
                name: server/10.1.0.11:8080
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
              http_filters:
                - name: callers
                  typed_config:
                    '@type': envoy.extensions.filters.http.rbac.v3.RBAC
                    rules:
                      policies:
                        anyone:
                          permissions:
                            - and_rules:
                                rules:
                                  - not_rule:
                                      or_rules:
                                        rules:
                                          - url_path:
                                              path:
                                                safe_regex:
                                                  google_re2: {max_program_size: 100000}
                                                  regex: /(?:%20)*[aA][dD][mM][iI][nN](?:\.|%20)*(?:/[^?]*)?(?:\?[^#]*)?
                                          - not_rule:
                                              url_path:
                                                path:
                                                  safe_regex:
                                                    google_re2: {max_program_size: 100000}
                                                    regex: (?:/|(?:/(?:\.|%20)*(?:[-A-Za-z0-9_~:@!$&'()*+,=\[\]|]|%(?:2[1246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|%(?:2[0-246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))*)+/?)(?:\?[^#]*)?
                                  - or_rules:
                                      rules:
                                        - and_rules:
                                            rules:
                                              - url_path:
                                                  path:
                                                    safe_regex:
                                                      google_re2: {max_program_size: 100000}
                                                      regex: /shop\.Checkout/GetOrder(?:\?[^#]*)?
                                              - url_path:
                                                  path:
                                                    safe_regex:
                                                      google_re2: {max_program_size: 100000}
                                                      regex: (?:/|(?:/(?:\.|%20)*(?:[-A-Za-z0-9_~:@!$&'()*+,=\[\]|]|%(?:2[1246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|%(?:2[0-246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))*)+/?)(?:\?[^#]*)?
                                        - and_rules:
                                            rules:
                                              - {header: {name: ':method', string_match: {exact: GET}}}
                                              - and_rules:
                                                  rules:
                                                    - url_path:
                                                        path:
                                                          safe_regex:
                                                            google_re2: {max_program_size: 100000}
                                                            regex: /orders(?:/[^?]*)?(?:\?[^#]*)?
                                                    - url_path:
                                                        path:
                                                          safe_regex:
                                                            google_re2: {max_program_size: 100000}
                                                            regex: (?:/|(?:/(?:\.|%20)*(?:[-A-Za-z0-9_~:@!$&'()*+,=\[\]|]|%(?:2[1246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))(?:[-A-Za-z0-9._~:@!$&'()*+,=\[\]|]|%(?:2[0-246-9A-Ca-c]|3[AC-Eac-e]|[46]0|5[BDEbde]|7[B-Db-d]|[89ABD-Fabd-f][0-9A-Fa-f]|[Cc][2-9A-Fa-f]))*)+/?)(?:\?[^#]*)?
                          principals: [{any: true}]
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
        name: spiffe://acme.example/ns/billing/sa/*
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
                value_match: {exact: 'spiffe://acme.example/ns/shop/sa/frontend'}
            on_match:
              action:
                name: chain
                typed_config:
                  '@type': google.protobuf.StringValue
                  value: spiffe://acme.example/ns/shop/sa/frontend
          - predicate:
              single_predicate:
                input:
                  name: caller
                  typed_config:
                    '@type': envoy.extensions.matching.common_inputs.network.v3.FilterStateInput
                    key: federator.caller
                value_match: {exact: 'spiffe://acme.example/ns/billing/sa/batch'}
            on_match:
              action:
                name: chain
                typed_config:
                  '@type': google.protobuf.StringValue
                  value: spiffe://acme.example/ns/billing/sa/batch (dry run)
          - predicate:
              single_predicate:
                input:
                  name: caller
                  typed_config:
                    '@type': envoy.extensions.matching.common_inputs.network.v3.FilterStateInput
                    key: federator.caller
                value_match: {prefix: 'spiffe://acme.example/ns/billing/sa/'}
            on_match:
              action:
                name: chain
                typed_config:
                  '@type': google.protobuf.StringValue
                  value: spiffe://acme.example/ns/billing/sa/*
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
