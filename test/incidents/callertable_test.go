//go:build e2e

package incidents

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/signals"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
)

func causes(all ...signals.Cause) []signals.Cause { return all }

var callerFaults = []callerFault{
	// The name.
	{name: "name-typo", sample: true, causes: causes(signals.UnknownName), code: "caller-fault", says: `did you mean shop/name-typo`,
		build: asksFor(func(s *callerFixture) string { return s.mistyped(s.name) + ".shop.svc.clusterset.local" })},
	{name: "namespace-typo", causes: causes(signals.UnknownName), code: "caller-fault", says: `leads to no service`,
		build: asksFor(func(s *callerFixture) string { return s.name + "." + s.mistyped("shop") + ".svc.clusterset.local" })},
	{name: "no-namespace", causes: causes(signals.UnknownName), code: "caller-fault", says: `NAME.NAMESPACE`,
		build: asksFor(func(s *callerFixture) string { return s.name + ".svc.clusterset.local" })},
	{name: "host-typo", causes: causes(signals.UnknownName), code: "caller-fault", says: `leads to no service`, build: func(s *callerFixture) load.Call {
		s.countedFor, s.asked = "shop/"+signals.UnknownNames, s.mistyped(s.name)+".shop"
		return s.throughExplicitEnvoy()(s.asked)
	}},

	// The port.
	{name: "wrong-port", sample: true, causes: causes(signals.UnknownPort), code: "caller-fault", says: `has the ports http=8080`,
		build: func(s *callerFixture) load.Call {
			s.webServer(nil)
			return s.frontend.Get(world.URL(s.service, s.wrongPort()))
		}},
	{name: "host-port", causes: causes(signals.UnknownPort), code: "caller-fault", says: `has the ports http=8080`,
		build: func(s *callerFixture) load.Call {
			return s.throughExplicitEnvoy()(fmt.Sprint(s.name, ".shop:", s.wrongPort()))
		}},

	// The scheme.
	{name: "tls-to-http", sample: true, causes: causes(signals.InvalidRequest), code: "caller-fault", says: `https:// for http://`,
		build: func(s *callerFixture) load.Call {
			s.webServer(nil)
			return s.frontend.Get("https://" + s.hostPort())
		}},
	{name: "http-to-tls", build: func(s *callerFixture) load.Call {
		s.tlsServer()
		return s.get("/")
	}},

	// The protocol.
	{name: "redis-to-http", causes: causes(signals.InvalidRequest), code: "caller-fault", says: `own Envoy rejected`,
		build: func(s *callerFixture) load.Call {
			s.webServer(nil)
			return s.exchange("*1\r\n$4\r\nPING\r\n", "+PONG", callTimeout)
		}},
	{name: "bad-framing", causes: causes(signals.InvalidRequest), code: "caller-fault", says: `own Envoy rejected`,
		build: func(s *callerFixture) load.Call {
			s.webServer(nil)
			return s.exchange("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: zip\r\n\r\n", "HTTP/1.1 200", callTimeout)
		}},
	{name: "grpc-to-http1", causes: causes(signals.WrongProtocol), code: "caller-fault", says: `HTTP/2 to port 8080, which declares http`,
		build: func(s *callerFixture) load.Call {
			s.webServer(nil)
			return s.grpcThroughSidecar()
		}},
	{name: "h2-to-http1", causes: causes(signals.WrongProtocol), code: "caller-fault", says: `HTTP/2 to port 8080, which declares http`,
		build: func(s *callerFixture) load.Call {
			s.webServer(nil)
			transport := &http.Transport{DialContext: s.frontend.DialContext, Protocols: new(http.Protocols)}
			transport.Protocols.SetUnencryptedHTTP2(true)
			s.Cleanup(transport.CloseIdleConnections)
			return world.Request(&http.Client{Transport: transport}, http.MethodGet, "http://"+s.hostPort(), "")
		}},
	{name: "http1-to-grpc", causes: causes(signals.WrongProtocol), code: "caller-fault", says: `HTTP/1.1 to port 8080, which declares grpc`,
		build: func(s *callerFixture) load.Call {
			s.grpcServer()
			return s.get("/")
		}},
	{name: "http-to-tcp", build: func(s *callerFixture) load.Call {
		s.lineServer()
		return s.get("/")
	}},

	// Who speaks first.
	{name: "waits-at-http", causes: causes(signals.NobodySpoke), code: "caller-fault", says: `greeting`, build: func(s *callerFixture) load.Call {
		s.webServer(nil)
		return s.exchange("", "220", s.between(1500, 3000))
	}},
	{name: "waits-at-tcp", causes: causes(signals.NobodySpoke), code: "caller-fault", says: `greeting`, build: func(s *callerFixture) load.Call {
		s.lineServer()
		return s.exchange("", "220", s.between(1500, 3000))
	}},
	{name: "port-probe", succeeds: true, build: func(s *callerFixture) load.Call {
		s.webServer(nil)
		return s.exchange("", "", callTimeout)
	}},

	// The deadline. On a busy machine a call may last longer than its deadline, or end before its headers.
	{name: "impatient", causes: causes(signals.CallerLeft, signals.NoAnswer), code: "requests-failing", says: `caller left.*timeout is too short`,
		build: func(s *callerFixture) load.Call {
			s.webServer(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
			return s.get("/slow").Within(s.between(300, 500))
		}},
	{name: "stream-expires", sample: true, causes: causes(signals.DeadlineExceeded, signals.NoAnswer), code: "requests-failing", says: `deadline expired`,
		build: func(s *callerFixture) load.Call { return watch(s.grpcServer(), true).Within(s.between(2000, 3000)) }},
	{name: "stream-is-enough", succeeds: true, causes: causes(signals.Cancelled),
		build: func(s *callerFixture) load.Call { return watch(s.grpcServer(), false) }},
	{name: "body-expires", causes: causes(signals.Cancelled), build: func(s *callerFixture) load.Call {
		s.webServer(func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).Flush() // the caller notices a failure
			<-r.Context().Done()
		})
		return s.get("/slow").Within(s.between(2000, 3000))
	}},

	// The CPU. The tap has only what Envoy saw.
	{name: "paused-sidecar", causes: causes(signals.CallerProxy, signals.CallerLeft), code: "caller-fault", says: `paused`,
		build: func(s *callerFixture) load.Call {
			s.webServer(nil)
			program := s.ownCaller()
			s.around = func(calls func()) {
				envoy := s.envoyOf(program)
				s.Must(world.Expect(s.healthy, "ok")) // an idle Envoy sends no report that could be late
				s.Must(syscall.Kill(envoy, syscall.SIGSTOP))
				paused := time.After(signals.ReportInterval + 2*time.Second)
				calls()
				<-paused
				s.Must(syscall.Kill(envoy, syscall.SIGCONT))
			}
			return s.healthy.Within(s.between(500, 1500))
		}},
}

func (s *callerFixture) between(least, most int) time.Duration {
	return time.Duration(least+s.random.IntN(most-least)) * time.Millisecond
}

// mistyped doubles a letter of a word.
func (s *callerFixture) mistyped(word string) string {
	i := s.random.IntN(len(word))
	return word[:i+1] + word[i:]
}

func (s *callerFixture) wrongPort() int {
	wrong := port + 1 + s.random.IntN(1000)
	s.asked = fmt.Sprint("port ", wrong)
	return wrong
}

// ownCaller starts a program with a sidecar that has the row's name, and makes it the caller.
func (s *callerFixture) ownCaller() *world.Program {
	s.Helper()
	program := s.machine().AsCaller(s.service).Program("--mesh")
	s.stopAtTheEnd(program.Process)
	s.caller, s.healthy = s.service, program.Get("http://"+s.hostPort())
	return program
}

// envoyOf returns the process of a program's sidecar.
func (s *fixture) envoyOf(p *world.Program) int {
	s.Helper()
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", p.PID()))
	s.Must(err)
	for _, thread := range threads {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/children", p.PID(), thread.Name())) // the thread may have ended
		for child := range strings.FieldsSeq(string(children)) {
			if command, _ := os.ReadFile("/proc/" + child + "/cmdline"); strings.Contains(string(command), "--disable-hot-restart") {
				pid, err := strconv.Atoi(child)
				s.Must(err)
				return pid
			}
		}
	}
	s.Fatalf("%v has no Envoy", p)
	return 0
}

// asksFor returns a row whose caller looks up a wrong name.
func asksFor(name func(*callerFixture) string) func(*callerFixture) load.Call {
	return func(s *callerFixture) load.Call {
		s.webServer(nil)
		s.countedFor, s.asked = "shop/"+signals.UnknownNames, name(s)
		s.serial = true // Go shares a lookup between concurrent calls
		return s.ownCaller().Get(fmt.Sprint("http://", s.asked, ":", port))
	}
}

// throughExplicitEnvoy starts a web server and an Envoy with the row's name, and returns the calls of a host through it.
func (s *callerFixture) throughExplicitEnvoy() func(host string) load.Call {
	s.Helper()
	s.webServer(nil)
	m := s.machine()
	m.Envoy("envoy", s.Admin("west", "xds", "bootstrap", "--envoy", "--svid", m.SVID(s.service), "--service", s.service))
	call := func(host string) load.Call { return s.request(m, http.MethodGet, "http://127.0.0.1:15001/", host, nil) }
	s.caller, s.healthy = s.service, call(s.name+".shop")
	return call
}

// listenAs starts the row's service, by chance with a sidecar, and returns the listener of its port.
func (s *callerFixture) listenAs(protocol string) net.Listener {
	s.Helper()
	m := s.machine()
	listen := m.Listen
	if s.random.IntN(2) == 0 {
		s.list(s.name, protocol, m, "")
	} else {
		program := m.As(s.service).Program(registration(s.service, protocol, "tcp", "--mesh")...)
		s.stopAtTheEnd(program.Process)
		listen = program.Listen
	}
	listener, err := listen("tcp", fmt.Sprint(m.IP(), ":", port))
	s.Must(err)
	s.Cleanup(func() { _ = listener.Close() })
	s.Await("the service to be registered", func() error {
		if found, err := s.replica.Lookup(fleet.ServiceName(s.service)); err != nil || len(found) == 0 {
			return errors.Join(errors.New("it has no address"), err)
		}
		return nil
	})
	return listener
}

func (s *callerFixture) serveHTTP1(listener net.Listener, slow http.HandlerFunc) {
	running := &http.Server{ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
	running.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.ProtoMajor != 1: // Go passes the preface of HTTP/2 on as a request
			w.WriteHeader(http.StatusHTTPVersionNotSupported)
		case r.URL.Path == "/slow":
			slow(w, r)
		default:
			fmt.Fprint(w, "ok")
		}
	})
	go func() { _ = running.Serve(listener) }() // it ends by Close
	s.Cleanup(func() { _ = running.Close() })
}

// webServer speaks only HTTP/1. slow answers the path /slow.
func (s *callerFixture) webServer(slow http.HandlerFunc) {
	s.serveHTTP1(s.listenAs("http"), slow)
	s.healthy = s.get("/")
}

func (s *callerFixture) tlsServer() {
	example := httptest.NewUnstartedServer(nil)
	example.StartTLS()
	defer example.Close()
	s.serveHTTP1(tls.NewListener(s.listenAs("https"), example.TLS), nil)
	transport := example.Client().Transport.(*http.Transport).Clone()
	transport.DialContext, transport.DisableKeepAlives, transport.TLSClientConfig.ServerName = s.frontend.DialContext, true, "example.com"
	s.healthy = world.Request(&http.Client{Transport: transport}, http.MethodGet, "https://"+s.hostPort(), "")
}

// grpcServer speaks only gRPC. It returns a client.
func (s *callerFixture) grpcServer() healthpb.HealthClient {
	server := grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	listener := s.listenAs("grpc")
	go func() { _ = server.Serve(listener) }() // it ends by Stop
	s.Cleanup(server.Stop)
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return s.frontend.DialContext(ctx, "tcp", address)
	}
	conn, err := grpc.NewClient("passthrough:///"+s.hostPort(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial))
	s.Must(err)
	s.Cleanup(func() { _ = conn.Close() })
	s.healthy = checkHealth(conn)
	return healthpb.NewHealthClient(conn)
}

// watch reads the only message of a stream, and may wait for another.
func watch(client healthpb.HealthClient, wantsMore bool) load.Call {
	return func(ctx context.Context) (string, error) {
		stream, err := client.Watch(ctx, &healthpb.HealthCheckRequest{})
		if err == nil {
			_, err = stream.Recv()
		}
		if err == nil && wantsMore {
			_, err = stream.Recv()
		}
		return "ok", err
	}
}

// lineServer answers the first line of each connection to a TCP port.
func (s *callerFixture) lineServer() {
	listener := s.listenAs("tcp")
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				if _, err := bufio.NewReader(conn).ReadString('\n'); err == nil {
					fmt.Fprint(conn, "ok\n\n")
				}
			}()
		}
	}()
	s.healthy = s.exchange("PING\n", "ok", callTimeout)
}

// exchange sends a text to the row's port, and expects the start of an answer in time.
func (s *callerFixture) exchange(request, answer string, within time.Duration) load.Call {
	return func(ctx context.Context) (string, error) {
		conn, err := s.frontend.DialContext(ctx, "tcp", s.hostPort())
		if err != nil {
			return "", err
		}
		defer conn.Close()
		_, writeErr := io.WriteString(conn, request)
		got := make([]byte, len(answer))
		deadlineErr := conn.SetDeadline(time.Now().Add(within))
		if _, err = io.ReadFull(conn, got); err == nil && string(got) != answer {
			err = fmt.Errorf("unexpected answer %q", got)
		}
		return string(got), errors.Join(writeErr, deadlineErr, err)
	}
}
