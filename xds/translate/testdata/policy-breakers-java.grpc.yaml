listeners:
  - name: checkout.shop
    api_listener:
      api_listener:
        '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
        stat_prefix: client
        route_config:
          name: checkout.shop
          virtual_hosts:
            - name: checkout.shop
              domains: ['*']
              routes: [{match: {prefix: /}, route: {cluster: 'checkout.shop:8080'}}]
        http_filters:
          - name: router
            typed_config:
              '@type': envoy.extensions.filters.http.router.v3.Router
              suppress_envoy_headers: true
clusters:
  - name: checkout.shop:8080
    type: EDS
    eds_cluster_config: {eds_config: {ads: {}, resource_api_version: V3}}
    circuit_breakers:
      thresholds:
        - max_connections: 2147483647
          max_pending_requests: 2147483647
          max_requests: 100
          max_retries: 2147483647
    outlier_detection:
      interval: 10s
      base_ejection_time: 30s
      max_ejection_percent: 50
      enforcing_success_rate: 0
      failure_percentage_threshold: 50
      enforcing_failure_percentage: 100
      failure_percentage_minimum_hosts: 2
      failure_percentage_request_volume: 10
      max_ejection_time: 300s
    lrs_server: {self: {}}
    lrs_report_endpoint_metrics: [named_metrics.latency_seconds]
endpoints:
  - cluster_name: checkout.shop:8080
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
