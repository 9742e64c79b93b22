listeners:
  - name: server/10.1.0.11:8080
    address: {socket_address: {address: 10.1.0.11, port_value: 8080}}
    filter_chains:
      - filters:
          - name: federator
            typed_config:
              '@type': envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: server
              rds:
                config_source: {ads: {}, resource_api_version: V3}
                route_config_name: server/10.1.0.11:8080
              http_filters:
                - name: callers
                  typed_config: {'@type': envoy.extensions.filters.http.rbac.v3.RBAC, rules: {}}
                - name: router
                  typed_config:
                    '@type': envoy.extensions.filters.http.router.v3.Router
                    suppress_envoy_headers: true
        transport_socket:
          name: envoy.transport_sockets.tls
          typed_config:
            '@type': envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
            common_tls_context:
              tls_certificate_provider_instance: {instance_name: svid}
              validation_context: {ca_certificate_provider_instance: {instance_name: svid}}
            require_client_certificate: true
        name: federator
    traffic_direction: INBOUND
routes:
  - name: server/10.1.0.11:8080
    virtual_hosts:
      - name: server/10.1.0.11:8080
        domains: ['*']
        routes:
          - match: {prefix: /}
            non_forwarding_action: {}
            typed_per_filter_config:
              callers:
                '@type': envoy.extensions.filters.http.rbac.v3.RBACPerRoute
                rbac:
                  rules:
                    policies:
                      spiffe://acme.example/ns/billing/sa/*:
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
                        principals:
                          - authenticated: {principal_name: {prefix: 'spiffe://acme.example/ns/billing/sa/'}}
                      spiffe://acme.example/ns/billing/sa/batch:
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
                        principals:
                          - authenticated: {principal_name: {exact: 'spiffe://acme.example/ns/billing/sa/batch'}}
                      spiffe://acme.example/ns/shop/sa/frontend:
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
                        principals:
                          - authenticated: {principal_name: {exact: 'spiffe://acme.example/ns/shop/sa/frontend'}}
