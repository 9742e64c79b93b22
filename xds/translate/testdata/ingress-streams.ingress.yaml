listeners:
  - name: port-443
    address: {socket_address: {address: 0.0.0.0, port_value: 443}}
    stat_prefix: port-443
    filter_chains:
      - filter_chain_match: {server_names: ['*.example.com']}
        filters:
          - name: edge_connections
            config_discovery:
              config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
              type_urls: [envoy.extensions.filters.network.rbac.v3.RBAC]
          - name: stream/443/*.example.com
            config_discovery:
              config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
              type_urls: [envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy]
        name: '*.example.com'
      - filter_chain_match: {server_names: [db.example.com]}
        filters:
          - name: edge_connections
            config_discovery:
              config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
              type_urls: [envoy.extensions.filters.network.rbac.v3.RBAC]
          - name: stream/443/db.example.com
            config_discovery:
              config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
              type_urls: [envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy]
        name: db.example.com
      - filter_chain_match: {server_names: [db.example.org]}
        filters:
          - name: edge_connections
            config_discovery:
              config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
              type_urls: [envoy.extensions.filters.network.rbac.v3.RBAC]
          - name: stream/443/db.example.org
            config_discovery:
              config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
              type_urls: [envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy]
        transport_socket:
          name: envoy.transport_sockets.tls
          typed_config:
            '@type': envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
            common_tls_context:
              tls_params: {tls_minimum_protocol_version: TLSv1_2, tls_maximum_protocol_version: TLSv1_3}
              tls_certificate_sds_secret_configs: [{name: keypair/shop/db, sds_config: {ads: {}, resource_api_version: V3}}]
        transport_socket_connect_timeout: 10s
        name: db.example.org
    per_connection_buffer_limit_bytes: 262144
    listener_filters:
      - name: tls_inspector
        typed_config: {'@type': envoy.extensions.filters.listener.tls_inspector.v3.TlsInspector}
    listener_filters_timeout: 10s
    connection_balance_config: {exact_balance: {}}
    enable_reuse_port: false
    max_connections_to_accept_per_socket_event: 2
  - name: port-8080
    address: {socket_address: {address: 0.0.0.0, port_value: 8080}}
    stat_prefix: port-8080
    filter_chains:
      - filters:
          - name: edge_connections
            config_discovery:
              config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
              type_urls: [envoy.extensions.filters.network.rbac.v3.RBAC]
          - name: stream/8080/*
            config_discovery:
              config_source: {ads: {}, initial_fetch_timeout: 0s, resource_api_version: V3}
              type_urls: [envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy]
        name: '*'
    per_connection_buffer_limit_bytes: 262144
    listener_filters_timeout: 10s
    connection_balance_config: {exact_balance: {}}
    enable_reuse_port: false
    max_connections_to_accept_per_socket_event: 2
filters:
  - name: stream/443/*.example.com
    typed_config:
      '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
      stat_prefix: port-443
      cluster: missing-backend
      idle_timeout: 3600s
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|TLS'
                value_fixed: "1"
            gauges:
              - stat:
                  name: open
                  tags:
                    - name: of
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|TLS'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|TLS|closed'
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
      max_connect_attempts: 6
      access_log_options: {flush_access_log_on_connected: true}
      check_drain_close: true
  - name: stream/443/db.example.com
    typed_config:
      '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
      stat_prefix: port-443
      weighted_clusters: {clusters: [{name: 'db.shop:5432/ingress-tcp', weight: 1}]}
      idle_timeout: 3600s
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|TLS'
                value_fixed: "1"
            gauges:
              - stat:
                  name: open
                  tags:
                    - name: of
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|TLS'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|TLS|closed'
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
      max_connect_attempts: 6
      access_log_options: {flush_access_log_on_connected: true}
      check_drain_close: true
  - name: stream/443/db.example.org
    typed_config:
      '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
      stat_prefix: port-443
      weighted_clusters: {clusters: [{name: 'db.shop:5432/ingress-tls', weight: 1}]}
      idle_timeout: 3600s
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%'
                value_fixed: "1"
            gauges:
              - stat:
                  name: open
                  tags:
                    - name: of
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%|closed'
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
      max_connect_attempts: 6
      access_log_options: {flush_access_log_on_connected: true}
      check_drain_close: true
  - name: stream/8080/*
    typed_config:
      '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
      stat_prefix: port-8080
      weighted_clusters:
        clusters:
          - {name: 'checkout.shop:8080/ingress-tcp', weight: 3}
          - {name: missing-backend, weight: 1}
      idle_timeout: 3600s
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%'
                value_fixed: "1"
            gauges:
              - stat:
                  name: open
                  tags:
                    - name: of
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|,%RESPONSE_FLAGS%'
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
                      value_format: '%UPSTREAM_CLUSTER_RAW%|%UPSTREAM_METADATA(federator:at)%|%UPSTREAM_TLS_VERSION%|closed'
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
      max_connect_attempts: 6
      access_log_options: {flush_access_log_on_connected: true}
      check_drain_close: true
secrets:
  - name: keypair/shop/db
    tls_certificate:
      certificate_chain: {filename: /etc/federator/certificates/shop/db/tls.crt}
      private_key: {filename: /etc/federator/certificates/shop/db/tls.key}
      watched_directory: {path: /etc/federator/certificates/shop/db, watch_modify: true}
clusters:
  - name: checkout.shop:8080/ingress-tcp
    alt_stat_name: checkout_shop:8080/ingress-tcp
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
      failure_percentage_threshold: 40
      enforcing_failure_percentage_local_origin: 100
      failure_percentage_minimum_hosts: 1
      failure_percentage_request_volume: 4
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
  - name: db.shop:5432/ingress-tcp
    alt_stat_name: db_shop:5432/ingress-tcp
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
      failure_percentage_threshold: 40
      enforcing_failure_percentage_local_origin: 100
      failure_percentage_minimum_hosts: 1
      failure_percentage_request_volume: 4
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
  - name: db.shop:5432/ingress-tls
    alt_stat_name: db_shop:5432/ingress-tls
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
      failure_percentage_threshold: 40
      enforcing_failure_percentage_local_origin: 100
      failure_percentage_minimum_hosts: 1
      failure_percentage_request_volume: 4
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
endpoints:
  - cluster_name: checkout.shop:8080/ingress-tcp
    endpoints:
      - locality: {region: west, zone: a, sub_zone: west-1}
        lb_endpoints:
          - endpoint:
              address: {socket_address: {address: 10.1.0.11, port_value: 8080}}
              hostname: west/west-1
            health_status: HEALTHY
            metadata: {filter_metadata: {federator: {at: west/west-1}}}
          - endpoint:
              address: {socket_address: {address: 10.1.0.12, port_value: 8080}}
              hostname: west/west-1
            health_status: HEALTHY
            metadata: {filter_metadata: {federator: {at: west/west-1}}}
        load_balancing_weight: 1000000
  - cluster_name: db.shop:5432/ingress-tcp
    endpoints:
      - locality: {region: west, zone: a, sub_zone: west-1}
        lb_endpoints:
          - endpoint:
              address: {socket_address: {address: 10.1.0.31, port_value: 5432}}
              hostname: west/west-1
            health_status: HEALTHY
            metadata: {filter_metadata: {federator: {at: west/west-1}}}
        load_balancing_weight: 1000000
  - cluster_name: db.shop:5432/ingress-tls
    endpoints:
      - locality: {region: west, zone: a, sub_zone: west-1}
        lb_endpoints:
          - endpoint:
              address: {socket_address: {address: 10.1.0.31, port_value: 5432}}
              hostname: west/west-1
            health_status: HEALTHY
            metadata: {filter_metadata: {federator: {at: west/west-1}}}
        load_balancing_weight: 1000000
