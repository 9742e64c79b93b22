package podagent

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/support/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// program is the pod's HTTP server. It answers /expect?PROTOCOL,HOST,USER-AGENT,ACCEPT,AUTHORIZATION with 200 only if the request has
// these values. Unknown paths fail with 500.
func program(w http.ResponseWriter, r *http.Request) {
	host, _, _ := strings.Cut(r.Host, ":")
	found := fmt.Sprintf("%s,%s,%s,%s,%s", r.Proto, host, r.UserAgent(), r.Header.Get("Accept"), r.Header.Get("Authorization"))
	switch r.URL.Path {
	case "/expect":
		if found != r.URL.RawQuery {
			http.Error(w, found, http.StatusTeapot)
		}
	case "/moved":
		http.Redirect(w, r, "/broken", http.StatusFound)
	case "/away":
		http.Redirect(w, r, "http://elsewhere.invalid/", http.StatusFound)
	case "/loop":
		http.Redirect(w, r, "/loop", http.StatusFound)
	default:
		http.Error(w, "a secret of the program", http.StatusInternalServerError)
	}
}

func listen(t *testing.T) (net.Listener, uint16) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l, portOf(l)
}

func portOf(l net.Listener) uint16 { return l.Addr().(*net.TCPAddr).AddrPort().Port() }

const noResponse = 0

// ask requests a path as the kubelet does, with the User-Agent "kube" and an Authorization header that must not be forwarded.
// It returns the status, or noResponse if the connection failed.
func ask(t *testing.T, handler http.Handler, path string) int {
	agent := httptest.NewServer(handler)
	defer agent.Close()
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, agent.URL+path, nil)
	request.Header.Set("User-Agent", "kube")
	request.Header.Set("Authorization", "of-the-caller")
	response, err := agent.Client().Do(request)
	if err != nil {
		return noResponse
	}
	defer response.Body.Close()
	if response.ContentLength != 0 && response.StatusCode != http.StatusNotFound {
		t.Errorf("%s: the response has a body", path)
	}
	return response.StatusCode
}

// Each case declares one probe or hook against a real server, and checks the status that the agent returns to the kubelet. An
// HTTP probe gets the program's status, and every other failure of a probe becomes 503.
func TestProbesAndHooksArePerformedAsByTheKubelet(t *testing.T) {
	plain := httptest.NewUnstartedServer(http.HandlerFunc(program))
	plain.Config.Protocols = new(http.Protocols)
	plain.Config.Protocols.SetHTTP1(true)
	plain.Config.Protocols.SetUnencryptedHTTP2(true)
	plain.Start()
	defer plain.Close()
	secure := httptest.NewTLSServer(http.HandlerFunc(program))
	defer secure.Close()
	checks, rpc := health.NewServer(), grpc.NewServer()
	checks.SetServingStatus("down", healthpb.HealthCheckResponse_NOT_SERVING)
	healthpb.RegisterHealthServer(rpc, checks)
	rpcListener, rpcPort := listen(t)
	go rpc.Serve(rpcListener)
	defer rpc.Stop()
	httpPort, httpsPort := portOf(plain.Listener), portOf(secure.Listener)
	const closedPort = 0 // nothing can listen on it

	for _, test := range []struct {
		action string
		port   uint16
		want   int
	}{
		// The query lists what the program must receive: the protocol, Host, User-Agent, Accept and Authorization.
		{`httpGet: {path: "/expect?HTTP/1.1,127.0.0.1,kube,*/*,"}`, httpPort, 200},
		{`httpGet: {path: "expect?HTTP/1.1,127.0.0.1,kube,*/*,", scheme: HTTPS}`, httpsPort, 200},
		{`httpGet: {path: "/expect?HTTP/2.0,127.0.0.1,kube,*/*,", protocol: HTTP2}`, httpPort, 200},
		{`httpGet: {path: "/expect?HTTP/1.1,shop,mine,,key", httpHeaders: [
  {name: host, value: shop}, {name: User-Agent, value: mine}, {name: Accept, value: ""}, {name: Authorization, value: key}]}`, httpPort, 200},
		{`httpGet: {path: /moved}`, httpPort, 500}, // a redirect on the same host is followed, here to /broken, which returns 500
		{`httpGet: {path: /away}`, httpPort, 302},  // a redirect to another host is not
		{`httpGet: {path: /loop}`, httpPort, 503},
		{`httpGet: {scheme: HTTPS}`, httpPort, 503},
		{`httpGet: {}`, closedPort, 503},
		{`tcpSocket: {}`, httpPort, 200},
		{`tcpSocket: {}`, closedPort, 503},
		{`grpc: {}`, rpcPort, 200},
		{`grpc: {service: down}`, rpcPort, 503},
		{`grpc: {service: unknown}`, rpcPort, 503},
		{`grpc: {mode: TLS}`, rpcPort, 503},
		{`hook: true, httpGet: {path: /broken}`, httpPort, 200}, // for a hook, any response is a success
		{`hook: true, httpGet: {scheme: HTTPS}`, httpPort, 200}, // a hook is repeated in plaintext
		{`hook: true, httpGet: {}`, closedPort, noResponse},     // only a broken connection fails a hook
	} {
		action := inject.Action{Port: test.port, TimeoutSeconds: 60}
		if err := yaml.UnmarshalStrict([]byte("{"+test.action+"}"), &action); err != nil {
			t.Fatal(err)
		}
		actions := map[string]inject.Action{"/declared": action}
		p := newProber(actions, netip.MustParseAddr("127.0.0.1"), new(net.Dialer).DialContext, slog.New(slog.DiscardHandler))
		// ask sends the User-Agent "kube", which the agent passes on. The query must not change the declared path.
		if got := ask(t, p, "/declared?path=/other"); got != test.want {
			t.Errorf("%s: got %d, want %d", test.action, got, test.want)
		}
		if got := ask(t, p, "/expect"); got != http.StatusNotFound {
			t.Errorf("a path that is not declared: got %d, want 404", got)
		}
	}
}

// The hook that delays the pod's containers must fail until three conditions hold. The test meets them one by one, with an HTTP
// server in place of Envoy's admin socket.
func TestPodStartsOnlyWithCaptureACertificateAndAReadyEnvoy(t *testing.T) {
	dir, err := os.MkdirTemp("", "sidecar") // t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	s := newStartHook(dir, slog.New(slog.DiscardHandler))
	expectWaitingFor := func(reason string) {
		t.Helper()
		if err := s.waitReason(t.Context()); err == nil || !strings.Contains(err.Error(), reason) {
			t.Fatalf("got %v, want %q", err, reason)
		}
		s.timeout = time.Millisecond
		if got := ask(t, routes(s, nil), inject.StartedPath); got != noResponse {
			t.Fatalf("the hook got the status %d, which the kubelet takes for success", got)
		}
	}
	expectWaitingFor("not captured")
	s.captured.Store(true)
	expectWaitingFor("no certificate")
	if err := os.CopyFS(dir, fstest.MapFS{"svid/svid.pem": {}}); err != nil {
		t.Fatal(err)
	}
	expectWaitingFor("no configuration")

	// Envoy starts, but is not ready yet.
	admin, err := net.Listen("unix", filepath.Join(dir, adminSocket))
	if err != nil {
		t.Fatal(err)
	}
	var ready atomic.Bool
	envoy := &httptest.Server{Listener: admin, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !ready.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})}}
	envoy.Start()
	defer envoy.Close()
	expectWaitingFor("503")
	s.timeout = time.Minute
	// The hook succeeds once Envoy is ready, and keeps succeeding if Envoy later restarts.
	for _, live := range []bool{true, false} {
		ready.Store(live)
		if got := ask(t, routes(s, nil), inject.StartedPath); got != http.StatusOK {
			t.Errorf("Envoy is ready: %t; got %d, want 200", live, got)
		}
	}
}
