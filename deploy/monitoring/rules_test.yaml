# Tests for "promtool test rules". Each input is healthy for 20 minutes, and faulty after that.
rule_files: [rules.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_state_leader{job="f",instance="a"}', values: 1+0x19 0+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorRegionHasNoLeader}
      - eval_time: 40m
        alertname: FederatorRegionHasNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, replica_region: west}
            exp_annotations:
              summary: Region west has no Raft leader
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorregionhasnoleader
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x19 stale}
      - {series: 'up{job="f",instance="a"}', values: 1+0x19 0+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorReplicaDown}
      - eval_time: 40m
        alertname: FederatorReplicaDown
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, job: f, instance: a, replica: w0}
            exp_annotations:
              summary: Replica w0 of west cannot be scraped
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorreplicadown
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_replica_ready{job="f",instance="a"}', values: 1+0x19 0+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorReplicaNotReady}
      - eval_time: 40m
        alertname: FederatorReplicaNotReady
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, job: f, instance: a, replica: w0}
            exp_annotations:
              summary: Replica w0 of west is not ready
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorreplicanotready
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_state_halted{job="f",instance="a"}', values: 0+0x19 1+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorReplicaHalted}
      - eval_time: 40m
        alertname: FederatorReplicaHalted
        exp_alerts:
          - exp_labels: {severity: critical, replica_region: west, job: f, instance: a, replica: w0}
            exp_annotations:
              summary: Replica w0 of west has halted at a Raft command that it does not know
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorreplicahalted
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_state_disk_troubles{job="f",instance="a"}', values: 0+0x19 1+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorDiskWritesFail}
      - eval_time: 40m
        alertname: FederatorDiskWritesFail
        exp_alerts:
          - exp_labels: {severity: critical, replica_region: west, job: f, instance: a, replica: w0}
            exp_annotations:
              summary: Replica w0 of west cannot write to its disk
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatordiskwritesfail
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_state_disk_stalled_seconds{job="f",instance="a"}', values: 2+0x19 60+60x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorDiskHung}
      - eval_time: 40m
        alertname: FederatorDiskHung
        exp_alerts:
          - exp_labels: {severity: critical, replica_region: west, job: f, instance: a, replica: w0}
            exp_annotations:
              summary: The disk of replica w0 of west completes no writes
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatordiskhung
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_state_disk_write_seconds_bucket{job="f",instance="a",le="0.5"}', values: 0+20x19 380+0x20}
      - {series: 'federator_state_disk_write_seconds_bucket{job="f",instance="a",le="1.0"}', values: 0+20x40}
      - {series: 'federator_state_disk_write_seconds_bucket{job="f",instance="a",le="+Inf"}', values: 0+20x40}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorDiskSlow}
      - eval_time: 40m
        alertname: FederatorDiskSlow
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, job: f, instance: a, replica: w0}
            exp_annotations:
              summary: Raft's writes are slow on replica w0 of west
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatordiskslow
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_gossip_region_silent{job="f",instance="a",region="east"}', values: 0+0x19 1+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorRegionUnreachable}
      - eval_time: 40m
        alertname: FederatorRegionUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, replica_region: west, region: east}
            exp_annotations:
              summary: Most replicas of west cannot reach region east
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorregionunreachable
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_gossip_isolated{job="f",instance="a"}', values: 0+0x19 1+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorRegionIsolated}
      - eval_time: 40m
        alertname: FederatorRegionIsolated
        exp_alerts:
          - exp_labels: {severity: critical, replica_region: west}
            exp_annotations:
              summary: Region west cannot reach any other region
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorregionisolated
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_peering_replication_link_freshness_seconds{job="f",instance="a",region="east"}', values: 2+0x19 -1+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorDataStale}
      - eval_time: 40m
        alertname: FederatorDataStale
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, job: f, instance: a, replica: w0, region: east}
            exp_annotations:
              summary: Replica w0 of west receives no updates from region east
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatordatastale
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_kube_stale_seconds{job="f",instance="a"}', values: 10+0x19 90+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorKubernetesAPIUnavailable}
      - eval_time: 40m
        alertname: FederatorKubernetesAPIUnavailable
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, job: f, instance: a, replica: w0}
            exp_annotations:
              summary: Replica w0 of west cannot watch its Kubernetes cluster
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorkubernetesapiunavailable
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_gossip_clock_skew_seconds{job="f",instance="a",region="east"}', values: -1+0x19 -45+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorClockSkew}
      - eval_time: 40m
        alertname: FederatorClockSkew
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, region: east}
            exp_annotations:
              summary: Clocks in west and east differ by more than 30 seconds
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorclockskew
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_ca_seconds_left{job="f",instance="a",level="intermediate"}', values: 3000000+0x19 1000000+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorCARotationOverdue}
      - eval_time: 40m
        alertname: FederatorCARotationOverdue
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west}
            exp_annotations:
              summary: The CA of region west expires in less than 20 days
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorcarotationoverdue
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_ca_seconds_left{job="f",instance="a",level="leaf"}', values: 50000+0x19 20000+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorCertificateExpiresSoon}
      - eval_time: 40m
        alertname: FederatorCertificateExpiresSoon
        exp_alerts:
          - exp_labels: {severity: critical, replica_region: west, job: f, instance: a, replica: w0, level: leaf}
            exp_annotations:
              summary: Replica w0 of west has a certificate that expires in less than 6 hours
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorcertificateexpiressoon
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_gossip_pauses_total{job="f",instance="a"}', values: 0+0x11 4+0x7 4+2x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorProcessPaused}
      - eval_time: 40m
        alertname: FederatorProcessPaused
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, job: f, instance: a, replica: w0}
            exp_annotations:
              summary: Replica w0 of west is often paused
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorprocesspaused
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_gossip_dropped_total{job="f",instance="a",reason="undecryptable"}', values: 0+0x19 0+120x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorGossipUndecryptable}
      - eval_time: 40m
        alertname: FederatorGossipUndecryptable
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, job: f, instance: a, replica: w0, reason: undecryptable}
            exp_annotations:
              summary: Replica w0 of west receives gossip that it cannot decrypt
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorgossipundecryptable
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_dns_limited_total{job="f",instance="a"}', values: 0+0x19 0+1x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorDNSRateLimited}
      - eval_time: 40m
        alertname: FederatorDNSRateLimited
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, job: f, instance: a, replica: w0}
            exp_annotations:
              summary: Replica w0 of west limits the rate of DNS queries
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatordnsratelimited
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_xds_refusals_total{job="f",instance="a",type="CDS"}', values: 0+0x19 0+1x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorXDSUpdatesRejected}
      - eval_time: 40m
        alertname: FederatorXDSUpdatesRejected
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, job: f, instance: a, replica: w0}
            exp_annotations:
              summary: Replica w0 of west has xDS clients that reject updates
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorxdsupdatesrejected
  - interval: 1m
    input_series:
      - {series: 'federator_load_errors_total{job="f",instance="a",destination_service="shop/cart"}', values: 0+6x19 120+60x20}
      - {series: 'federator_load_requests_total{job="f",instance="a",destination_service="shop/cart"}', values: 0+600x19 12000+600x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorServiceErrorRateHigh}
      - eval_time: 40m
        alertname: FederatorServiceErrorRateHigh
        exp_alerts:
          - exp_labels: {severity: warning, destination_service: shop/cart, service: shop/cart}
            exp_annotations:
              summary: More than 5 % of the requests to shop/cart fail
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorserviceerrorratehigh
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x70}
      - {series: 'federator_rollout_holding{job="f",instance="a",destination_service="shop/cart",reason="few-requests"}', values: 1+0x30 stale}
      - {series: 'federator_rollout_holding{job="f",instance="a",destination_service="shop/cart",reason="inconclusive"}', values: _x31 1+0x39}
      - {series: 'federator_rollout_holding{job="f",instance="a",destination_service="shop/till",reason="paused"}', values: 1+0x70}
    alert_rule_test:
      - {eval_time: 59m, alertname: FederatorRolloutStuck}
      - eval_time: 70m
        alertname: FederatorRolloutStuck
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, destination_service: shop/cart, service: shop/cart}
            exp_annotations:
              summary: Region west has held the rollout of shop/cart for an hour
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorrolloutstuck
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x10}
      - {series: 'federator_error_failover_breakers{job="f",instance="a",destination_service="shop/cart",destination_region="west",state="open"}', values: 1 1 1 stale 1+0x6}
      - {series: 'federator_error_failover_breakers{job="f",instance="a",destination_service="shop/cart",destination_region="west",state="half-open"}', values: _x3 1 stale}
      - {series: 'federator_error_failover_breakers{job="f",instance="a",destination_service="shop/till",destination_region="west",state="probing"}', values: 1+0x10}
    alert_rule_test:
      - {eval_time: 4m, alertname: FederatorBreakerOpen}
      - eval_time: 6m
        alertname: FederatorBreakerOpen
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west, destination_service: shop/cart, service: shop/cart, destination_region: west}
            exp_annotations:
              summary: Clients in west avoid shop/cart in west, because its requests fail
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorbreakeropen
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_gateway_path_state{job="f",instance="a",region="east",state="down"}', values: 0+0x19 1+0x20}
      - {series: 'federator_gateway_path_state{job="f",instance="a",region="east",state="no-remote-gateway"}', values: 0+0x40}
      - {series: 'federator_gateway_path_state{job="f",instance="a",region="east",state="no-local-gateway"}', values: 0+0x40}
      - {series: 'federator_gateway_path_state{job="f",instance="a",region="north",state="down"}', values: 0+0x40}
      - {series: 'federator_gateway_path_state{job="f",instance="a",region="north",state="no-remote-gateway"}', values: 0+0x19 1+0x20}
      - {series: 'federator_gateway_path_state{job="f",instance="a",region="south",state="up"}', values: 1+0x40}
      - {series: 'federator_gateway_path_state{job="f",instance="a",region="south",state="down"}', values: 0+0x40}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorPathDown}
      - {eval_time: 40m, alertname: FederatorNoReadyGateway}
      - eval_time: 40m
        alertname: FederatorPathDown
        exp_alerts:
          - exp_labels: {severity: critical, replica_region: west, region: east}
            exp_annotations:
              summary: The gateways of west have no path to region east
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorpathdown
          - exp_labels: {severity: critical, replica_region: west, region: north}
            exp_annotations:
              summary: The gateways of west have no path to region north
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorpathdown
  - interval: 1m
    input_series:
      - {series: 'federator_replica_info{job="f",instance="a",replica="w0",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_gateway_path_state{job="f",instance="a",region="east",state="no-local-gateway"}', values: 0+0x19 1+0x20}
      - {series: 'federator_gateway_path_state{job="f",instance="a",region="east",state="down"}', values: 0+0x40}
      - {series: 'federator_gateway_path_state{job="f",instance="a",region="north",state="no-local-gateway"}', values: 0+0x19 1+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorNoReadyGateway}
      - {eval_time: 40m, alertname: FederatorPathDown}
      - eval_time: 40m
        alertname: FederatorNoReadyGateway
        exp_alerts:
          - exp_labels: {severity: critical, replica_region: west}
            exp_annotations:
              summary: Region west has no ready gateway to other networks
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatornoreadygateway
  # A healthy Service of the same name hides nothing, and a service with little traffic raises no alert.
  - interval: 1m
    input_series:
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/cart"}', values: 0+600x40}
      - {series: 'federator_traffic_errors_total{destination_kind="federated",destination_service="shop/cart"}', values: 0+3x19 60+12x20}
      - {series: 'federator_traffic_requests_total{destination_kind="local",destination_service="shop/cart"}', values: 0+60000x40}
      - {series: 'federator_traffic_errors_total{destination_kind="local",destination_service="shop/cart"}', values: 0+0x40}
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/rare"}', values: 0+10x40}
      - {series: 'federator_traffic_errors_total{destination_kind="federated",destination_service="shop/rare"}', values: 0+5x40}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorRequestsFailing}
      - eval_time: 40m
        alertname: FederatorRequestsFailing
        exp_alerts:
          - exp_labels: {severity: warning, destination_kind: federated, destination_service: shop/cart, service: shop/cart}
            exp_annotations:
              summary: More requests to shop/cart (federated) fail than its objective allows
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorrequestsfailing
  # One failure in five minutes raises no alert.
  - interval: 1m
    input_series:
      - {series: 'federator_traffic_tcp_connections_total{destination_kind="federated",destination_service="shop/db"}', values: 0+600x40}
      - {series: 'federator_traffic_tcp_failures_total{destination_kind="federated",destination_service="shop/db"}', values: 0+3x19 60+12x20}
      - {series: 'federator_traffic_tcp_connections_total{destination_kind="federated",destination_service="shop/rare"}', values: 0+1x40}
      - {series: 'federator_traffic_tcp_failures_total{destination_kind="federated",destination_service="shop/rare"}', values: 0+0.2x40}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorConnectionsFailing}
      - eval_time: 40m
        alertname: FederatorConnectionsFailing
        exp_alerts:
          - exp_labels: {severity: warning, destination_kind: federated, destination_service: shop/db, service: shop/db}
            exp_annotations:
              summary: More TCP connections to shop/db (federated) fail than its objective allows
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorconnectionsfailing
  # The default objective, beside a service with little traffic and one with its own objective.
  - interval: 1m
    input_series:
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/cart"}', values: 0+600x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/cart",le="0.2"}', values: 0+600x19 12000+588x20}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/cart",le="0.3"}', values: 0+600x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/cart",le="+Inf"}', values: 0+600x40}
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/rare"}', values: 0+50x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/rare",le="0.2"}', values: 0+50x19 1000+49x20}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/rare",le="0.3"}', values: 0+50x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/rare",le="+Inf"}', values: 0+50x40}
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/reports"}', values: 0+600x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/reports",le="0.2"}', values: 0+600x19 12000+588x20}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/reports",le="0.3"}', values: 0+600x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/reports",le="+Inf"}', values: 0+600x40}
      - {series: 'federator:latency_objective:seconds{destination_service="shop/reports"}', values: 1+0x40}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorLatencyHigh}
      - eval_time: 40m
        alertname: FederatorLatencyHigh
        exp_alerts:
          - exp_labels: {severity: warning, destination_kind: federated, destination_service: shop/cart, service: shop/cart}
            exp_annotations:
              summary: The 99th percentile of the latency of shop/cart (federated) is above its objective
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorlatencyhigh
  # Another default, beside a service with a stricter objective.
  - interval: 1m
    input_series:
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/cart"}', values: 0+600x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/cart",le="0.2"}', values: 0+600x19 12000+588x20}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/cart",le="0.3"}', values: 0+600x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/cart",le="+Inf"}', values: 0+600x40}
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/search"}', values: 0+600x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/search",le="0.2"}', values: 0+600x19 12000+588x20}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/search",le="0.3"}', values: 0+600x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/search",le="+Inf"}', values: 0+600x40}
      - {series: 'federator:latency_objective:seconds', values: 0.5+0x40}
      - {series: 'federator:latency_objective:seconds{destination_service="shop/search"}', values: 0.2+0x40}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorLatencyHigh}
      - eval_time: 40m
        alertname: FederatorLatencyHigh
        exp_alerts:
          - exp_labels: {severity: warning, destination_kind: federated, destination_service: shop/search, service: shop/search}
            exp_annotations:
              summary: The 99th percentile of the latency of shop/search (federated) is above its objective
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorlatencyhigh
  - interval: 1m
    input_series:
      - {series: 'federator_saturation_hanging_requests{job="f",instance="a",destination_kind="federated",destination_service="shop/cart"}', values: _x20 100+0x10 stale}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorRequestsHanging}
      - eval_time: 30m
        alertname: FederatorRequestsHanging
        exp_alerts:
          - exp_labels: {severity: warning, service: shop/cart, destination_kind: federated, destination_service: shop/cart}
            exp_annotations:
              summary: The servers of shop/cart (federated) have stopped answering
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorrequestshanging
      - {eval_time: 40m, alertname: FederatorRequestsHanging}
  - interval: 1m
    input_series:
      - {series: 'federator_saturation_breaker_ratio{job="f",instance="a",destination_kind="federated",destination_service="shop/cart"}', values: 0.5+0x15 1 1 0.5 0.5 0.8+0x10 0.1+0x10}
      - {series: 'federator_saturation_breaker_ratio{job="f",instance="a",destination_kind="federated",destination_service="shop/till"}', values: 0.7+0x40}
      - {series: 'federator_saturation_breaker_ratio{job="f",instance="b",destination_kind="federated",destination_service="shop/till"}', values: 0.7+0x40}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorCircuitBreakerSaturated}
      - eval_time: 30m
        alertname: FederatorCircuitBreakerSaturated
        exp_alerts:
          - exp_labels: {severity: warning, service: shop/cart, destination_kind: federated, destination_service: shop/cart}
            exp_annotations:
              summary: A client of shop/cart (federated) uses 80 % or more of its circuit breaker
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorcircuitbreakersaturated
      - {eval_time: 40m, alertname: FederatorCircuitBreakerSaturated}
  - interval: 1m
    input_series:
      - {series: 'federator_saturation_overflows_total{job="f",instance="a",destination_kind="federated",destination_service="shop/cart"}', values: 0+0x15 1+0x3 10+10x10 110+0x10}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorCircuitBreakerOverflowing}
      - eval_time: 30m
        alertname: FederatorCircuitBreakerOverflowing
        exp_alerts:
          - exp_labels: {severity: warning, service: shop/cart, destination_kind: federated, destination_service: shop/cart}
            exp_annotations:
              summary: The circuit breaker of shop/cart (federated) refuses requests
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorcircuitbreakeroverflowing
      - {eval_time: 40m, alertname: FederatorCircuitBreakerOverflowing}
  # Two replicas report the same, and each alert fires once.
  - interval: 1m
    input_series:
      - {series: 'federator_health_service{job="f",instance="a",service="shop/cart",level="unhealthy"}', values: _x20 1+0x20}
      - {series: 'federator_health_service{job="f",instance="b",service="shop/cart",level="unhealthy"}', values: _x20 1+0x20}
      - {series: 'federator_health_service{job="f",instance="a",service="shop/web",level="degraded"}', values: 1+0x40}
      - {series: 'federator_health_service{job="f",instance="b",service="shop/web",level="degraded"}', values: 1+0x40}
      - {series: 'federator_health_object{job="f",instance="a",object="gateway/shop/edge",level="unhealthy"}', values: _x20 1+0x20}
      - {series: 'federator_health_object{job="f",instance="b",object="gateway/shop/edge",level="unhealthy"}', values: _x20 1+0x20}
      - {series: 'federator_problems{job="f",instance="a",code="ingress-no-envoy",severity="error",impact="users",object="gateway/shop/edge"}', values: _x20 1+0x20}
      - {series: 'federator_problems{job="f",instance="b",code="ingress-no-envoy",severity="error",impact="users",object="gateway/shop/edge"}', values: _x20 1+0x20}
      - {series: 'federator_problems{job="f",instance="a",code="requests-failing",severity="warning",impact="users",service="shop/cart"}', values: _x20 1+0x20}
      - {series: 'federator_problems{job="f",instance="b",code="requests-failing",severity="warning",impact="users",service="shop/cart"}', values: _x20 1+0x20}
      - {series: 'federator_problems{job="f",instance="a",code="workload-certificate-expiring",severity="warning",impact="none",service="shop/db"}', values: _x20 1+0x20}
      - {series: 'federator_problems{job="f",instance="b",code="workload-certificate-expiring",severity="warning",impact="none",service="shop/db"}', values: _x20 1+0x20}
      - {series: 'federator_problems{job="f",instance="a",code="few-replicas",severity="warning",impact="none"}', values: 1+0x40}
      - {series: 'federator_problems{job="f",instance="b",code="few-replicas",severity="warning",impact="none"}', values: 1+0x40}
      - {series: 'federator_replica_info{job="f",instance="a",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_replica_info{job="f",instance="b",replica_region="west"}', values: 1+0x40}
      - {series: 'federator_health_current{job="f",instance="a"}', values: 0+0x40}
      - {series: 'federator_health_current{job="f",instance="b"}', values: 1+0x19 0+0x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: FederatorServiceUnhealthy}
      - eval_time: 40m
        alertname: FederatorServiceUnhealthy
        exp_alerts:
          - exp_labels: {severity: critical, service: shop/cart}
            exp_annotations:
              summary: "Service shop/cart is unhealthy"
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorserviceunhealthy
      - {eval_time: 19m, alertname: FederatorObjectUnhealthy}
      - eval_time: 40m
        alertname: FederatorObjectUnhealthy
        exp_alerts:
          - exp_labels: {severity: critical, object: gateway/shop/edge}
            exp_annotations:
              summary: "gateway/shop/edge is unhealthy"
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorobjectunhealthy
      - {eval_time: 19m, alertname: FederatorUsersAffected}
      - eval_time: 40m
        alertname: FederatorUsersAffected
        exp_alerts:
          - exp_labels: {severity: warning, code: ingress-no-envoy, object: gateway/shop/edge}
            exp_annotations:
              summary: "Calls fail or are slow: ingress-no-envoy gateway/shop/edge"
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorusersaffected
          - exp_labels: {severity: warning, code: requests-failing, service: shop/cart}
            exp_annotations:
              summary: "Calls fail or are slow: requests-failing shop/cart"
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorusersaffected
      - {eval_time: 19m, alertname: FederatorWorkloadAtRisk}
      - eval_time: 40m
        alertname: FederatorWorkloadAtRisk
        exp_alerts:
          - exp_labels: {severity: warning, code: workload-certificate-expiring, service: shop/db}
            exp_annotations:
              summary: "A workload needs attention: workload-certificate-expiring shop/db"
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorworkloadatrisk
      - {eval_time: 19m, alertname: FederatorHealthUnknown}
      - eval_time: 40m
        alertname: FederatorHealthUnknown
        exp_alerts:
          - exp_labels: {severity: warning, replica_region: west}
            exp_annotations:
              summary: "No replica of west finishes its checks"
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorhealthunknown
  # The policy of shop/pay is stricter than the default, and that of shop/batch is looser.
  - interval: 1m
    input_series:
      - {series: 'federator_objective_error_ratio{job="f",instance="a",destination_service="shop/pay"}', values: 0.001+0x40}
      - {series: 'federator_objective_error_ratio{job="f",instance="b",destination_service="shop/pay"}', values: 0.001+0x40}
      - {series: 'federator_objective_latency_seconds{job="f",instance="a",destination_service="shop/pay"}', values: 0.05+0x40}
      - {series: 'federator_objective_latency_seconds{job="f",instance="b",destination_service="shop/pay"}', values: 0.05+0x40}
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/pay"}', values: 0+600x40}
      - {series: 'federator_traffic_errors_total{destination_kind="federated",destination_service="shop/pay"}', values: 0+0x19 3+3x20}
      - {series: 'federator_traffic_tcp_connections_total{destination_kind="federated",destination_service="shop/pay"}', values: 0+600x40}
      - {series: 'federator_traffic_tcp_failures_total{destination_kind="federated",destination_service="shop/pay"}', values: 0+0x19 3+3x20}
      - {series: 'federator_load_requests_total{destination_kind="federated",destination_service="shop/pay"}', values: 0+600x40}
      - {series: 'federator_load_errors_total{destination_kind="federated",destination_service="shop/pay"}', values: 0+0x19 3+3x20}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/pay",le="0.025"}', values: 0+600x19 11400+0x20}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/pay",le="0.1"}', values: 0+600x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/pay",le="+Inf"}', values: 0+600x40}
      - {series: 'federator_objective_error_ratio{job="f",instance="a",destination_service="shop/batch"}', values: 0.2+0x40}
      - {series: 'federator_objective_error_ratio{job="f",instance="b",destination_service="shop/batch"}', values: 0.2+0x40}
      - {series: 'federator_objective_latency_seconds{job="f",instance="a",destination_service="shop/batch"}', values: 2+0x40}
      - {series: 'federator_objective_latency_seconds{job="f",instance="b",destination_service="shop/batch"}', values: 2+0x40}
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/batch"}', values: 0+600x40}
      - {series: 'federator_traffic_errors_total{destination_kind="federated",destination_service="shop/batch"}', values: 0+60x40}
      - {series: 'federator_traffic_tcp_connections_total{destination_kind="federated",destination_service="shop/batch"}', values: 0+600x40}
      - {series: 'federator_traffic_tcp_failures_total{destination_kind="federated",destination_service="shop/batch"}', values: 0+60x40}
      - {series: 'federator_load_requests_total{destination_kind="federated",destination_service="shop/batch"}', values: 0+600x40}
      - {series: 'federator_load_errors_total{destination_kind="federated",destination_service="shop/batch"}', values: 0+60x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/batch",le="0.025"}', values: 0+0x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/batch",le="1"}', values: 0+600x40}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/batch",le="+Inf"}', values: 0+600x40}
    alert_rule_test:
      - {eval_time: 40m, alertname: FederatorServiceErrorRateHigh}
      - {eval_time: 19m, alertname: FederatorRequestsFailing}
      - eval_time: 40m
        alertname: FederatorRequestsFailing
        exp_alerts:
          - exp_labels: {severity: warning, destination_kind: federated, destination_service: shop/pay, service: shop/pay}
            exp_annotations:
              summary: "More requests to shop/pay (federated) fail than its objective allows"
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorrequestsfailing
      - {eval_time: 19m, alertname: FederatorConnectionsFailing}
      - eval_time: 40m
        alertname: FederatorConnectionsFailing
        exp_alerts:
          - exp_labels: {severity: warning, destination_kind: federated, destination_service: shop/pay, service: shop/pay}
            exp_annotations:
              summary: "More TCP connections to shop/pay (federated) fail than its objective allows"
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorconnectionsfailing
      - {eval_time: 19m, alertname: FederatorLatencyHigh}
      - eval_time: 40m
        alertname: FederatorLatencyHigh
        exp_alerts:
          - exp_labels: {severity: warning, destination_kind: federated, destination_service: shop/pay, service: shop/pay}
            exp_annotations:
              summary: "The 99th percentile of the latency of shop/pay (federated) is above its objective"
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorlatencyhigh
  # A canary of shop/cart fails for two minutes, and is rolled back. A tenth of the visitors of shop/web leave early.
  - interval: 1m
    input_series:
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/cart"}', values: 0+600x21}
      - {series: 'federator_traffic_tcp_connections_total{destination_kind="federated",destination_service="shop/cart"}', values: 0+600x21}
      - {series: 'federator_traffic_errors_total{destination_kind="federated",destination_service="shop/cart"}', values: 0+0x9 300 600+0x10}
      - {series: 'federator_traffic_tcp_failures_total{destination_kind="federated",destination_service="shop/cart"}', values: 0+0x9 300 600+0x10}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/cart",le="0.1"}', values: 0+600x9 5700 6000+600x10}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/cart",le="1"}', values: 0+600x21}
      - {series: 'federator_traffic_request_duration_seconds_bucket{destination_kind="federated",destination_service="shop/cart",le="+Inf"}', values: 0+600x21}
      - {series: 'federator_load_requests_total{client_kind="grpc",destination_service="shop/cart"}', values: 0+600x21}
      - {series: 'federator_load_errors_total{client_kind="grpc",destination_service="shop/cart"}', values: 0+0x9 300 600+0x10}
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/web"}', values: 0+600x21}
      - {series: 'federator_load_requests_total{client_kind="envoy",destination_service="shop/web"}', values: 0+600x21}
      - {series: 'federator_load_errors_total{client_kind="envoy",destination_service="shop/web"}', values: 0+60x21}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[20m])', eval_time: 20m, exp_samples: []}
  # Proxyless clients fail beside Envoys that do not.
  - interval: 1m
    input_series:
      - {series: 'federator_traffic_requests_total{destination_kind="federated",destination_service="shop/cart"}', values: 0+600x21}
      - {series: 'federator_load_requests_total{client_kind="grpc",destination_service="shop/cart"}', values: 0+600x21}
      - {series: 'federator_load_errors_total{client_kind="grpc",destination_service="shop/cart"}', values: 0+60x21}
    alert_rule_test:
      - eval_time: 20m
        alertname: FederatorServiceErrorRateHigh
        exp_alerts:
          - exp_labels: {severity: warning, destination_service: shop/cart, service: shop/cart}
            exp_annotations:
              summary: More than 5 % of the requests to shop/cart fail
              runbook_url: https://github.com/federator/federator/blob/main/docs/operate/alerts.md#federatorserviceerrorratehigh
