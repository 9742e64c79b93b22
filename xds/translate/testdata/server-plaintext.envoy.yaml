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
              idle_timeout: 0s
              max_connect_attempts: 6
              check_drain_close: true
        name: federator
    enable_reuse_port: false
    tcp_keepalive: {keepalive_probes: 5, keepalive_time: 10, keepalive_interval: 2}
