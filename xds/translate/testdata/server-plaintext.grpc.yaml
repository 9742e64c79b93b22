listeners:
  - name: server/10.1.0.11:8080
    address: {socket_address: {address: 10.1.0.11, port_value: 8080}}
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
                    routes: [{match: {prefix: /}, non_forwarding_action: {}}]
              http_filters:
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
        name: federator
    traffic_direction: INBOUND
