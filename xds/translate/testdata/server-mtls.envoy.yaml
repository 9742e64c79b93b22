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
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: server/10.1.0.11:8080
              cluster: server/10.1.0.11:8080
              idle_timeout: 0s
              max_connect_attempts: 6
              check_drain_close: true
        name: spiffe://acme.example/ns/shop/sa/frontend
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: server/10.1.0.11:8080
              cluster: server/10.1.0.11:8080
              idle_timeout: 0s
              max_connect_attempts: 6
              check_drain_close: true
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
