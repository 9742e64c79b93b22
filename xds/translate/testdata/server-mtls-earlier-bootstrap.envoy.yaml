listeners:
  - name: server/10.1.0.11:8080
    address: {socket_address: {address: 10.1.0.11, port_value: 8080}}
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
              stat_prefix: server/10.1.0.11:8080
              cluster: server/10.1.0.11:8080
              idle_timeout: 86400s
              max_connect_attempts: 6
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
                  match_typed_subject_alt_names:
                    - {san_type: URI, matcher: {prefix: 'spiffe://acme.example/ns/billing/sa/'}}
                    - {san_type: URI, matcher: {exact: 'spiffe://acme.example/ns/shop/sa/frontend'}}
                validation_context_sds_secret_config:
                  name: bundle
                  sds_config: {path_config_source: {path: /run/svid/envoy-bundle.json}}
              alpn_protocols: [http/1.1, h2]
            require_client_certificate: true
            disable_stateless_session_resumption: true
            disable_stateful_session_resumption: true
        transport_socket_connect_timeout: 10s
        name: federator
    enable_reuse_port: false
