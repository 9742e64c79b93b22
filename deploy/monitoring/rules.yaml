# Recording and alerting rules for Prometheus. docs/operate/alerts.md explains how to load them, and has
# the runbook of each alert.
groups:
  - name: federator.rules
    rules:
      - record: replica_region:federator_leaders:sum
        expr: >-
          sum by (replica_region) (federator_state_leader
          * on (job, instance) group_left (replica_region, replica) federator_replica_info)
      - record: replica_region:federator_dns_queries:rate5m
        expr: >-
          sum by (replica_region) (rate(federator_dns_queries_total[5m])
          * on (job, instance) group_left (replica_region, replica) federator_replica_info)
      - record: destination_service:federator_load_requests:rate5m
        expr: >-
          sum by (destination_service) (rate(federator_load_requests_total[5m]))
      - record: destination_service:federator_load_errors:ratio_rate5m
        expr: >-
          sum by (destination_service) (rate(federator_load_errors_total[5m]))
          / destination_service:federator_load_requests:rate5m
      - record: destination_service:federator_traffic_requests:rate5m
        expr: >-
          sum by (destination_kind, destination_service) (rate(federator_traffic_requests_total[5m]))
      - record: destination_service:federator_traffic_errors:ratio_rate5m
        expr: >-
          sum by (destination_kind, destination_service) (rate(federator_traffic_errors_total[5m]))
          / destination_service:federator_traffic_requests:rate5m
      - record: destination_service:federator_traffic_request_duration_seconds:p99_5m
        expr: >-
          histogram_quantile(0.99,
          sum by (destination_kind, destination_service, le) (rate(federator_traffic_request_duration_seconds_bucket[5m])))
      - record: destination_service:federator_traffic_tcp_failures:ratio_rate5m
        expr: >-
          sum by (destination_kind, destination_service) (rate(federator_traffic_tcp_failures_total[5m]))
          / sum by (destination_kind, destination_service) (rate(federator_traffic_tcp_connections_total[5m]))
      - record: destination_service:federator_objective_error_ratio:max
        expr: >-
          max by (destination_service) (federator_objective_error_ratio)
  - name: federator.alerts
    rules:
      - alert: FederatorRegionHasNoLeader
        expr: >-
          replica_region:federator_leaders:sum < 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Region {{ $labels.replica_region }} has no Raft leader"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorregionhasnoleader
      - alert: FederatorReplicaDown
        expr: >-
          (up == 0)
          + on (job, instance) group_left (replica_region, replica) topk by (job, instance) (1, last_over_time(federator_replica_info[1d]))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.replica_region }} cannot be scraped"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorreplicadown
      - alert: FederatorReplicaNotReady
        expr: >-
          (federator_replica_ready == 0)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.replica_region }} is not ready"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorreplicanotready
      - alert: FederatorReplicaHalted
        expr: >-
          (federator_state_halted == 1)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        labels: {severity: critical}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.replica_region }} has halted at a Raft command that it does not know"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorreplicahalted
      - alert: FederatorDiskWritesFail
        expr: >-
          (federator_state_disk_troubles > 0)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        labels: {severity: critical}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.replica_region }} cannot write to its disk"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatordiskwritesfail
      - alert: FederatorDiskHung
        expr: >-
          (federator_state_disk_stalled_seconds > 10)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        labels: {severity: critical}
        annotations:
          summary: "The disk of replica {{ $labels.replica }} of {{ $labels.replica_region }} completes no writes"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatordiskhung
      - alert: FederatorDiskSlow
        expr: >-
          (histogram_quantile(0.9, sum by (job, instance, le) (rate(federator_state_disk_write_seconds_bucket[5m]))) > 0.5)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Raft's writes are slow on replica {{ $labels.replica }} of {{ $labels.replica_region }}"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatordiskslow
      - alert: FederatorRegionUnreachable
        expr: >-
          avg by (replica_region, region) (federator_gossip_region_silent
          * on (job, instance) group_left (replica_region, replica) federator_replica_info) > 0.5
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "Most replicas of {{ $labels.replica_region }} cannot reach region {{ $labels.region }}"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorregionunreachable
      - alert: FederatorRegionIsolated
        expr: >-
          avg by (replica_region) (federator_gossip_isolated
          * on (job, instance) group_left (replica_region, replica) federator_replica_info) > 0.5
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "Region {{ $labels.replica_region }} cannot reach any other region"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorregionisolated
      - alert: FederatorPathDown
        expr: >-
          avg by (replica_region, region) (sum without (state) (federator_gateway_path_state{state=~"down|no-remote-gateway"})
          * on (job, instance) group_left (replica_region, replica) federator_replica_info) > 0.5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The gateways of {{ $labels.replica_region }} have no path to region {{ $labels.region }}"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorpathdown
      - alert: FederatorNoReadyGateway
        expr: >-
          avg by (replica_region) (federator_gateway_path_state{state="no-local-gateway"}
          * on (job, instance) group_left (replica_region, replica) federator_replica_info) > 0.5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Region {{ $labels.replica_region }} has no ready gateway to other networks"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatornoreadygateway
      - alert: FederatorDataStale
        expr: >-
          (federator_peering_replication_link_freshness_seconds > 30
          or federator_peering_replication_link_freshness_seconds < 0)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.replica_region }} receives no updates from region {{ $labels.region }}"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatordatastale
      - alert: FederatorKubernetesAPIUnavailable
        expr: >-
          (federator_kube_stale_seconds > 60)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.replica_region }} cannot watch its Kubernetes cluster"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorkubernetesapiunavailable
      - alert: FederatorClockSkew
        expr: >-
          max by (replica_region, region) (abs(federator_gossip_clock_skew_seconds)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info) > 30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Clocks in {{ $labels.replica_region }} and {{ $labels.region }} differ by more than 30 seconds"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorclockskew
      - alert: FederatorCARotationOverdue
        expr: >-
          min by (replica_region) (federator_ca_seconds_left{level="intermediate"}
          * on (job, instance) group_left (replica_region, replica) federator_replica_info) < 20 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The CA of region {{ $labels.replica_region }} expires in less than 20 days"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorcarotationoverdue
      - alert: FederatorCertificateExpiresSoon
        expr: >-
          (federator_ca_seconds_left{level="leaf"} < 6 * 3600)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.replica_region }} has a certificate that expires in less than 6 hours"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorcertificateexpiressoon
      - alert: FederatorProcessPaused
        expr: >-
          (increase(federator_gossip_pauses_total[10m]) > 6)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.replica_region }} is often paused"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorprocesspaused
      - alert: FederatorGossipUndecryptable
        expr: >-
          (rate(federator_gossip_dropped_total{reason="undecryptable"}[5m]) > 1)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.replica_region }} receives gossip that it cannot decrypt"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorgossipundecryptable
      - alert: FederatorDNSRateLimited
        expr: >-
          (rate(federator_dns_limited_total[5m]) > 0)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.replica_region }} limits the rate of DNS queries"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatordnsratelimited
      - alert: FederatorXDSUpdatesRejected
        expr: >-
          (sum by (job, instance) (increase(federator_xds_refusals_total[10m])) > 0)
          * on (job, instance) group_left (replica_region, replica) federator_replica_info
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.replica_region }} has xDS clients that reject updates"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorxdsupdatesrejected
      # A short burst stays in a window of five minutes for longer than these alerts wait. So each also requires that it
      # has not ended three minutes ago. Load reports count retried tries and callers who leave as errors, so those of
      # Envoys count only for a service without golden signals.
      - alert: FederatorServiceErrorRateHigh
        expr: >-
          destination_service:federator_load_errors:ratio_rate5m > 0.05
          and destination_service:federator_load_requests:rate5m > 1
          and (
          sum by (destination_service) (rate(federator_load_errors_total{client_kind="grpc"}[3m]))
          / sum by (destination_service) (rate(federator_load_requests_total{client_kind="grpc"}[3m])) > 0.05
          or sum by (destination_service) (rate(federator_load_errors_total[3m])) > 0
          unless on (destination_service) destination_service:federator_traffic_requests:rate5m > 0
          )
          unless destination_service:federator_load_errors:ratio_rate5m <= destination_service:federator_objective_error_ratio:max
        for: 5m
        labels: {severity: warning, service: "{{ $labels.destination_service }}"}
        annotations:
          summary: "More than 5 % of the requests to {{ $labels.destination_service }} fail"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorserviceerrorratehigh
      - alert: FederatorRequestsFailing
        expr: >-
          (
          destination_service:federator_traffic_errors:ratio_rate5m > on (destination_service) group_left () destination_service:federator_objective_error_ratio:max
          or (destination_service:federator_traffic_errors:ratio_rate5m unless on (destination_service) destination_service:federator_objective_error_ratio:max) > 0.01
          )
          and destination_service:federator_traffic_requests:rate5m > 1
          and sum by (destination_kind, destination_service) (rate(federator_traffic_errors_total[3m])) > 0
        for: 5m
        labels: {severity: warning, service: "{{ $labels.destination_service }}"}
        annotations:
          summary: "More requests to {{ $labels.destination_service }} ({{ $labels.destination_kind }}) fail than its objective allows"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorrequestsfailing
      - alert: FederatorConnectionsFailing
        expr: >-
          (
          destination_service:federator_traffic_tcp_failures:ratio_rate5m > on (destination_service) group_left () destination_service:federator_objective_error_ratio:max
          or (destination_service:federator_traffic_tcp_failures:ratio_rate5m unless on (destination_service) destination_service:federator_objective_error_ratio:max) > 0.01
          )
          and sum by (destination_kind, destination_service) (increase(federator_traffic_tcp_failures_total[5m])) > 3
          and sum by (destination_kind, destination_service) (rate(federator_traffic_tcp_failures_total[3m])) > 0
        for: 5m
        labels: {severity: warning, service: "{{ $labels.destination_service }}"}
        annotations:
          summary: "More TCP connections to {{ $labels.destination_service }} ({{ $labels.destination_kind }}) fail than its objective allows"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorconnectionsfailing
      # The objective is that of a TrafficPolicy. Otherwise it is 0.2 seconds, unless a rule of your own records
      # federator:latency_objective:seconds, either for one destination_service or without that label.
      - alert: FederatorLatencyHigh
        expr: >-
          (
          destination_service:federator_traffic_request_duration_seconds:p99_5m
          > on (destination_service) group_left ()
          (max by (destination_service) (federator_objective_latency_seconds) or max by (destination_service) (federator:latency_objective:seconds))
          or
          (destination_service:federator_traffic_request_duration_seconds:p99_5m unless on (destination_service) federator:latency_objective:seconds
          unless on (destination_service) federator_objective_latency_seconds)
          > on () group_left () (max(federator:latency_objective:seconds{destination_service=""}) or vector(0.2))
          )
          and histogram_quantile(0.99,
          sum by (destination_kind, destination_service, le) (rate(federator_traffic_request_duration_seconds_bucket[3m])))
          > destination_service:federator_traffic_request_duration_seconds:p99_5m / 2
          and destination_service:federator_traffic_requests:rate5m > 1
        for: 5m
        labels: {severity: warning, service: "{{ $labels.destination_service }}"}
        annotations:
          summary: "The 99th percentile of the latency of {{ $labels.destination_service }} ({{ $labels.destination_kind }}) is above its objective"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorlatencyhigh
      - alert: FederatorRequestsHanging
        expr: >-
          max by (destination_kind, destination_service) (federator_saturation_hanging_requests) > 0
        for: 1m
        labels: {severity: warning, service: "{{ $labels.destination_service }}"}
        annotations:
          summary: "The servers of {{ $labels.destination_service }} ({{ $labels.destination_kind }}) have stopped answering"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorrequestshanging
      - alert: FederatorCircuitBreakerSaturated
        expr: >-
          max by (destination_kind, destination_service) (federator_saturation_breaker_ratio) >= 0.8
        for: 5m
        labels: {severity: warning, service: "{{ $labels.destination_service }}"}
        annotations:
          summary: "A client of {{ $labels.destination_service }} ({{ $labels.destination_kind }}) uses 80 % or more of its circuit breaker"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorcircuitbreakersaturated
      - alert: FederatorCircuitBreakerOverflowing
        expr: >-
          sum by (destination_kind, destination_service) (increase(federator_saturation_overflows_total[5m])) >= 3
        for: 1m
        labels: {severity: warning, service: "{{ $labels.destination_service }}"}
        annotations:
          summary: "The circuit breaker of {{ $labels.destination_service }} ({{ $labels.destination_kind }}) refuses requests"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorcircuitbreakeroverflowing
      - alert: FederatorRolloutStuck
        expr: >-
          max by (replica_region, destination_service) (federator_rollout_holding{reason!~"interval|other-regions|paused"}
          * on (job, instance) group_left (replica_region, replica) federator_replica_info) > 0
        for: 1h
        labels: {severity: warning, service: "{{ $labels.destination_service }}"}
        annotations:
          summary: "Region {{ $labels.replica_region }} has held the rollout of {{ $labels.destination_service }} for an hour"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorrolloutstuck
      - alert: FederatorBreakerOpen
        expr: >-
          max by (replica_region, destination_service, destination_region) (federator_error_failover_breakers{state!="probing"}
          * on (job, instance) group_left (replica_region, replica) federator_replica_info) > 0
        for: 5m
        labels: {severity: warning, service: "{{ $labels.destination_service }}"}
        annotations:
          summary: "Clients in {{ $labels.replica_region }} avoid {{ $labels.destination_service }} in {{ $labels.destination_region }}, because its requests fail"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorbreakeropen
  # Every replica exports the health, so these rules drop the labels of replicas.
  - name: federator.health
    rules:
      - alert: FederatorServiceUnhealthy
        expr: >-
          max by (service) (federator_health_service{level="unhealthy"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Service {{ $labels.service }} is unhealthy"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorserviceunhealthy
      - alert: FederatorObjectUnhealthy
        expr: >-
          max by (object) (federator_health_object{level="unhealthy"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.object }} is unhealthy"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorobjectunhealthy
      - alert: FederatorUsersAffected
        expr: >-
          max by (code, service, object) (federator_problems{impact="users"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Calls fail or are slow: {{ $labels.code }} {{ $labels.service }}{{ $labels.object }}"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorusersaffected
      - alert: FederatorWorkloadAtRisk
        expr: >-
          max by (code, service, object) (federator_problems{code=~"workload-certificate-expiring|sidecar-out-of-memory"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A workload needs attention: {{ $labels.code }} {{ $labels.service }}{{ $labels.object }}"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorworkloadatrisk
      - alert: FederatorHealthUnknown
        expr: >-
          max by (replica_region) (federator_health_current
          * on (job, instance) group_left (replica_region, replica) federator_replica_info) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No replica of {{ $labels.replica_region }} finishes its checks"
          runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorhealthunknown
