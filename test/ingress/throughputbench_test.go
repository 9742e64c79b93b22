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
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/envoy"
	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/result"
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
	ok(t, err)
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
	ok(t, clients.Wait())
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
	ok(t, err)
	t.Cleanup(process.Kill)
	return &contender{name: name, address: ip + ":8080", pid: cmd.Process.Pid}
}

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
	others := slices.DeleteFunc([]*contender{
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
			Value: result.Median(c.cpu), Baseline: result.Median(minimal.cpu), BaselineName: minimal.name,
		})
	}
}
