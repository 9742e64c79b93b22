//go:build e2e

package ingress

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// The client and the server do as little as they can, so that the proxy between them is the limit.
const (
	benchConnections = 32
	benchRequest     = "GET / HTTP/1.1\r\nHost: app-0.example.com\r\nUser-Agent: bench\r\nAccept: */*\r\n\r\n"
	benchBody        = "hello\n"
	benchResponse    = "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 6\r\n\r\n" + benchBody
)

// The configurations of the other proxies have $IP, $BACKEND_IP, $BACKEND_PORT and $DIR.
const (
	minimalEnvoy = `
static_resources:
  listeners:
    - address: {socket_address: {address: $IP, port_value: 8080}}
      filter_chains:
        - filters:
            - name: http
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: http
                route_config: {virtual_hosts: [{name: all, domains: ["*"], routes: [{match: {prefix: /}, route: {cluster: backend}}]}]}
                http_filters: [{name: router, typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}}]
  clusters:
    - name: backend
      load_assignment:
        cluster_name: backend
        endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: $BACKEND_IP, port_value: $BACKEND_PORT}}}}]}]
`
	// equivalentEnvoy adds the defaults of a gateway that cost time for each request.
	equivalentEnvoy = `
static_resources:
  listeners:
    - address: {socket_address: {address: $IP, port_value: 8080}}
      filter_chains:
        - filters:
            - name: http
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: http
                request_headers_timeout: 30s
                generate_request_id: false
                use_remote_address: true
                normalize_path: true
                merge_slashes: true
                path_with_escaped_slashes_action: UNESCAPE_AND_REDIRECT
                http_protocol_options: &http1
                  header_key_format:
                    stateful_formatter:
                      name: preserve_case
                      typed_config: {"@type": type.googleapis.com/envoy.extensions.http.header_formatters.preserve_case.v3.PreserveCaseFormatterConfig}
                early_header_mutation_extensions:
                  - name: headers
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                      mutations:
                        - remove: forwarded
                        - remove: x-forwarded-for
                        - remove: x-forwarded-host
                        - remove: x-forwarded-port
                        - remove: x-real-ip
                route_config:
                  virtual_hosts:
                    - name: all
                      domains: ["*"]
                      routes:
                        - match: {prefix: /}
                          route: {cluster: backend, timeout: 0s, retry_policy: {retry_on: "connect-failure,reset", num_retries: 5}}
                http_filters:
                  - name: router
                    typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router, suppress_envoy_headers: true}
  clusters:
    - name: backend
      outlier_detection: {split_external_local_origin_errors: true}
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: {http_protocol_options: *http1}
      load_assignment:
        cluster_name: backend
        endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: $BACKEND_IP, port_value: $BACKEND_PORT}}}}]}]
`
	// envoyGatewayEnvoy has the settings that Envoy Gateway 1.9 gives an HTTP listener and an HTTPRoute without policies. Its
	// default access log writes a line of JSON for each request to the standard output, which is a file here.
	envoyGatewayEnvoy = `
deferred_stat_options: {enable_deferred_creation_stats: true}
overload_manager:
  resource_monitors:
    - name: envoy.resource_monitors.global_downstream_max_connections
      typed_config:
        "@type": type.googleapis.com/envoy.extensions.resource_monitors.downstream_connections.v3.DownstreamConnectionsConfig
        max_active_downstream_connections: 50000
static_resources:
  listeners:
    - address: {socket_address: {address: $IP, port_value: 8080}}
      per_connection_buffer_limit_bytes: 32768
      max_connections_to_accept_per_socket_event: 1
      default_filter_chain:
        filters:
          - name: http
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: http-8080
              use_remote_address: true
              normalize_path: true
              merge_slashes: true
              path_with_escaped_slashes_action: UNESCAPE_AND_REDIRECT
              server_header_transformation: PASS_THROUGH
              common_http_protocol_options: {headers_with_underscores_action: REJECT_REQUEST}
              access_log:
                - name: stdout
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.access_loggers.file.v3.FileAccessLog
                    path: /dev/stdout
                    log_format:
                      json_format:
                        start_time: "%START_TIME%"
                        duration: "%DURATION%"
                        protocol: "%PROTOCOL%"
                        method: "%REQ(:METHOD)%"
                        ":authority": "%REQ(:AUTHORITY)%"
                        x-envoy-origin-path: "%REQ(X-ENVOY-ORIGINAL-PATH?:PATH)%"
                        user-agent: "%REQ(USER-AGENT)%"
                        x-forwarded-for: "%REQ(X-FORWARDED-FOR)%"
                        x-request-id: "%REQ(X-REQUEST-ID)%"
                        x-envoy-upstream-service-time: "%RESP(X-ENVOY-UPSTREAM-SERVICE-TIME)%"
                        bytes_received: "%BYTES_RECEIVED%"
                        bytes_sent: "%BYTES_SENT%"
                        response_code: "%RESPONSE_CODE%"
                        response_code_details: "%RESPONSE_CODE_DETAILS%"
                        response_flags: "%RESPONSE_FLAGS%"
                        route_name: "%ROUTE_NAME%"
                        requested_server_name: "%REQUESTED_SERVER_NAME%"
                        connection_termination_details: "%CONNECTION_TERMINATION_DETAILS%"
                        downstream_local_address: "%DOWNSTREAM_LOCAL_ADDRESS%"
                        downstream_remote_address: "%DOWNSTREAM_REMOTE_ADDRESS%"
                        upstream_cluster: "%UPSTREAM_CLUSTER%"
                        upstream_host: "%UPSTREAM_HOST%"
                        upstream_local_address: "%UPSTREAM_LOCAL_ADDRESS%"
                        upstream_transport_failure_reason: "%UPSTREAM_TRANSPORT_FAILURE_REASON%"
              route_config:
                ignore_port_in_host_matching: true
                virtual_hosts:
                  - name: shop/edge/http/app-0_example_com
                    domains: [app-0.example.com]
                    routes:
                      - name: httproute/shop/route-0/rule/0/match/0/app-0_example_com
                        match: {prefix: /}
                        route: {cluster: httproute/shop/route-0/rule/0, upgrade_configs: [{upgrade_type: websocket}]}
              http_filters:
                - name: router
                  typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router, suppress_envoy_headers: true}
  clusters:
    - name: httproute/shop/route-0/rule/0
      connect_timeout: 10s
      per_connection_buffer_limit_bytes: 32768
      circuit_breakers: {thresholds: [{max_retries: 1024}]}
      load_balancing_policy:
        policies:
          - typed_extension_config:
              name: least_request
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.load_balancing_policies.least_request.v3.LeastRequest
                locality_lb_config: {locality_weighted_lb_config: {}}
      load_assignment:
        cluster_name: httproute/shop/route-0/rule/0
        endpoints:
          - locality: {region: httproute/shop/route-0/rule/0/backend/0}
            load_balancing_weight: 1
            lb_endpoints: [{endpoint: {address: {socket_address: {address: $BACKEND_IP, port_value: $BACKEND_PORT}}}}]
`
	minimalNginx = `
daemon off; master_process off; pid $DIR/nginx.pid; error_log stderr;
events {}
http {
  access_log off; keepalive_requests 100000000;
  client_body_temp_path $DIR; proxy_temp_path $DIR; fastcgi_temp_path $DIR; uwsgi_temp_path $DIR; scgi_temp_path $DIR;
  upstream backend { server $BACKEND_IP:$BACKEND_PORT; keepalive 64; keepalive_requests 100000000; }
  server { listen $IP:8080; location / { proxy_pass http://backend; proxy_http_version 1.1; proxy_set_header Connection ""; } }
}
`
	minimalTraefik = `
http:
  routers: {all: {rule: "PathPrefix(\"/\")", service: backend}}
  services: {backend: {loadBalancer: {servers: [{url: "http://$BACKEND_IP:$BACKEND_PORT"}]}}}
`
)

// readHead reads the start line and the headers of a message, and reports whether the start line has a text.
func readHead(r *bufio.Reader, text string) (found bool, err error) {
	line, err := r.ReadSlice('\n')
	found = bytes.Contains(line, []byte(text))
	for err == nil && len(line) > 2 {
		line, err = r.ReadSlice('\n')
	}
	return found, err
}

func startLeanServer(t *testing.T) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	t.Cleanup(func() { _ = l.Close() })
	serve := func(conn net.Conn) {
		defer conn.Close()
		var err error
		for r, response := bufio.NewReader(conn), []byte(benchResponse); err == nil; {
			if _, err = readHead(r, "GET"); err == nil {
				_, err = conn.Write(response)
			}
		}
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	return l.Addr().String()
}

// sendRequests sends requests one after another over a new connection.
func sendRequests(address string, requests int) error {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	r, request := bufio.NewReader(conn), []byte(benchRequest)
	for range requests {
		if _, err := conn.Write(request); err != nil {
			return err
		}
		if succeeded, err := readHead(r, " 200 "); err != nil || !succeeded {
			return fmt.Errorf("%s did not answer with 200: %v", address, err)
		}
		if _, err := r.Discard(len(benchBody)); err != nil {
			return err
		}
	}
	return nil
}

// contender is a proxy with one worker thread, and the seconds that it took for one request in each round.
type contender struct {
	name, address string
	pid           int
	elapsed, cpu  []float64
}

func (c *contender) round(t *testing.T, requests int) {
	var clients errgroup.Group
	each := requests / benchConnections
	began, used := time.Now(), performance.CPUTime(t, c.pid)
	for range benchConnections {
		clients.Go(func() error { return sendRequests(c.address, each) })
	}
	must.OK(t, clients.Wait())
	c.elapsed = append(c.elapsed, time.Since(began).Seconds()/float64(each*benchConnections))
	c.cpu = append(c.cpu, (performance.CPUTime(t, c.pid)-used).Seconds()/float64(each*benchConnections))
}

// startContender runs a program whose arguments may have $CONFIG and $IP. It returns nil if that is not installed.
func startContender(t *testing.T, name, backend, config, program string, args ...string) *contender {
	if _, err := exec.LookPath(program); err != nil {
		t.Logf("%s is left out: %v", name, err)
		return nil
	}
	f := fleet.New(t, "")
	ip, path := f.Address(), filepath.Join(f.Dir, "config.yaml")
	backendIP, backendPort, _ := strings.Cut(backend, ":")
	fill := strings.NewReplacer("$IP", ip, "$BACKEND_IP", backendIP, "$BACKEND_PORT", backendPort, "$DIR", f.Dir, "$CONFIG", path).Replace
	f.Write("config.yaml", fill(config))
	cmd := exec.Command(program)
	for _, arg := range args {
		cmd.Args = append(cmd.Args, fill(arg))
	}
	cmd.Env = []string{"GOMAXPROCS=1"}
	process, err := child.Launch(f.Start, filepath.Join(f.Dir, "log"), cmd)
	must.OK(t, err)
	t.Cleanup(process.Kill)
	return &contender{name: name, address: ip + ":8080", pid: cmd.Process.Pid}
}

// TestPerformanceIngressThroughput compares a gateway with other proxies.
//
// 32 connections send plaintext HTTP/1.1 requests to a server that answers with six bytes. The proxies take
// turns, in 31 rounds of 10,000 requests, and the figures are medians. The client and the server share the cores with the proxy.
// The minimal Envoy has one route and one cluster, and Envoy's defaults. nginx 1.22 and Traefik 3.7 have one route and one
// thread.
//
// The Envoy like Envoy Gateway's has a hand-written copy of the settings that Envoy Gateway 1.9 generates for one HTTPRoute
// without policies. That includes its default access log, whose lines go to a file. Nothing collects them, and no control plane
// runs.
//
// The hand-written Envoy with a gateway's defaults does most of a gateway's additional work, with one static route. With small
// responses and no TLS, as here, that work has its largest share.
func TestPerformanceIngressThroughput(t *testing.T) {
	result.Require(t)
	f, backend := performance.NewFleet(t), startLeanServer(t)
	gatewayWith := func(f *fleet.Fleet, routes int) *contender {
		e := newRoutedGateway(t, f, layout{host: "app-%d.example.com", path: "/"}, routes, backend).envoy
		return &contender{name: "a gateway with " + result.Thousands(routes) + " routes", address: e.At(8080), pid: e.Cmd.Process.Pid}
	}
	small, large := gatewayWith(f, 30), gatewayWith(fleet.New(t, f.Binary()), result.Size(3000, 100))
	envoyWith := func(name, config string) *contender {
		cmd := envoy.Command(t, "$CONFIG")
		return startContender(t, name, backend, config, cmd.Path, cmd.Args[1:]...)
	}
	minimal := envoyWith("a minimal Envoy", minimalEnvoy)
	rival := envoyWith("an Envoy configured like Envoy Gateway's", envoyGatewayEnvoy)
	others := slices.DeleteFunc([]*contender{
		rival,
		envoyWith("a hand-written Envoy with a gateway's defaults", equivalentEnvoy),
		startContender(t, "nginx", backend, minimalNginx, "nginx", "-e", "stderr", "-c", "$CONFIG"),
		startContender(t, "Traefik", backend, minimalTraefik, "traefik", "--entrypoints.web.address=$IP:8080",
			"--providers.file.filename=$CONFIG", "--global.checknewversion=false", "--global.sendanonymoususage=false"),
	}, func(c *contender) bool { return c == nil })
	all := append([]*contender{small, minimal, large}, others...)
	for _, c := range all {
		await.Until(t, patience, c.name, func() error { return sendRequests(c.address, 1) })
	}
	for range result.Size(31, 1) {
		for _, c := range all {
			c.round(t, result.Size(10_000, 100))
		}
	}

	perSecond := func(c *contender) float64 { return 1 / result.Median(c.elapsed) }
	record := func(c *contender, target float64) {
		result.Record(t, result.Row{
			Table: ingressTable, What: "Requests a second through " + c.name,
			Value: perSecond(c), Baseline: perSecond(minimal), BaselineName: minimal.name, MinRatio: target,
		})
	}
	record(small, 0.95)
	record(large, 0.95)
	for _, c := range others {
		record(c, 0)
	}
	for _, c := range []*contender{small, large} {
		result.Record(t, result.Row{
			Table: ingressTable, What: "CPU for one request through " + c.name, Unit: result.Seconds,
			Value: result.Median(c.cpu), Baseline: result.Median(minimal.cpu), BaselineName: minimal.name, MaxRatio: 1.2,
		})
	}
	result.Record(t, result.Row{
		Table: ingressTable, What: "CPU for one request through " + small.name + ", beside Envoy Gateway's configuration", Unit: result.Seconds,
		Value: result.Median(small.cpu), Baseline: result.Median(rival.cpu), BaselineName: "like Envoy Gateway", MaxRatio: 1,
	})
}
