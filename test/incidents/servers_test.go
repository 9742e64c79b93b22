//go:build e2e

package incidents

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/test/internal/world"
)

// fault breaks something, and returns its repair.
type fault func() (repair func())

// server is an HTTP and gRPC server whose behaviour a row can replace. Its health check is apart from that.
type server struct {
	// program is nil for a server without "federator run".
	program *world.Program
	machine *world.Machine
	handler atomic.Pointer[http.HandlerFunc]
	sick    atomic.Bool
	http    *http.Server
	grpc    *grpc.Server
}

const healthPath = "/healthz"

func (v *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	handler := v.handler.Load()
	switch {
	case v.sick.Load():
		http.Error(w, "the database is down", http.StatusServiceUnavailable)
	case handler != nil && r.URL.Path != healthPath:
		(*handler)(w, r)
	case r.Header.Get("Content-Type") == "application/grpc":
		v.grpc.ServeHTTP(w, r)
	default:
		fmt.Fprint(w, "ok")
	}
}

// answers returns the fault of another handler.
func (v *server) answers(handler http.HandlerFunc) fault {
	return func() func() {
		v.handler.Store(&handler)
		return func() { v.handler.Store(nil) }
	}
}

// failsItsCheck is the fault of a server that refuses everything, and says so.
func (v *server) failsItsCheck() func() {
	v.sick.Store(true)
	return func() { v.sick.Store(false) }
}

// serve serves a listener until the row ends, or the HTTP server is closed.
func (s *fixture) serve(v *server, listener net.Listener, err error) {
	s.Helper()
	s.Must(err)
	if v.grpc == nil {
		v.grpc = grpc.NewServer()
		healthpb.RegisterHealthServer(v.grpc, health.NewServer())
	}
	running := &http.Server{Handler: v, ReadHeaderTimeout: time.Minute, Protocols: new(http.Protocols), ErrorLog: log.New(io.Discard, "", 0)}
	running.Protocols.SetHTTP1(true)
	running.Protocols.SetUnencryptedHTTP2(true)
	v.http = running
	go func() { _ = running.Serve(listener) }() // it ends by Close
	s.Cleanup(func() { _ = running.Close() })
}

// meshed starts the row's service with a sidecar. Its port has the name of its protocol.
func (s *fixture) meshed(protocol string) *server {
	s.Helper()
	return s.meshedOn(s.machine(), s.service, protocol)
}

func (s *fixture) meshedOn(m *world.Machine, service, protocol string) *server {
	s.Helper()
	v := &server{machine: m}
	v.program = m.As(service).Program(registration(service, protocol, "http:"+healthPath, "--mesh")...)
	listener, err := v.program.Listen("tcp", fmt.Sprint(":", port))
	s.serve(v, listener, err)
	s.stopAtTheEnd(v.program.Process)
	v.program.AwaitRegistration(service)
	return v
}

func registration(service, protocol, check string, more ...string) []string {
	flags := []string{"--service", service, "--port", fmt.Sprint(protocol, "=", port), "--check", check, "--check-timeout", "10s"}
	return append(flags, more...)
}

// plain starts a server that nothing has registered.
func (s *fixture) plain() *server {
	s.Helper()
	v := &server{machine: s.machine()}
	s.listen(v)
	return v
}

func (s *fixture) listen(v *server) {
	s.Helper()
	listener, err := v.machine.Listen("tcp", fmt.Sprint(v.machine.IP(), ":", port))
	s.serve(v, listener, err)
}

// stops returns the fault of a plain server that closes its port.
func (s *fixture) stops(v *server) fault {
	return func() func() {
		s.Must(v.http.Close())
		return func() { s.listen(v) }
	}
}

// static starts a server without a sidecar, and lists it as the endpoint of a StaticService with more fields.
func (s *fixture) static(name, protocol, fields string) *server {
	s.Helper()
	v := s.plain()
	s.list(name, protocol, v.machine, fields)
	return v
}

func (s *fixture) list(name, protocol string, m *world.Machine, fields string) {
	s.Helper()
	s.applyNamed("StaticService", name, fmt.Sprintf("{ports: [{name: %s, port: %d}], endpoints: [{address: %s}], %s}", protocol, port, m.IP(), fields))
}

// crashing is a web server in a process of its own, which a request to /crash kills.
var crashing = world.Role{Name: "crashing", Run: func([]string) error {
	return http.ListenAndServe(fmt.Sprint(":", port), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/crash" {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		}
		if !slices.Contains([]string{"/", healthPath}, r.URL.Path) {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, "ok")
	}))
}}

var roles = []world.Role{crashing, proxylessClient}

// process starts [crashing] as the row's service, and does not wait for it.
func (s *fixture) process(m *world.Machine, check string, flags ...string) *world.Process {
	s.Helper()
	args := slices.Concat(registration(s.service, "http", check, flags...), []string{"--"}, world.Self(crashing))
	p := m.As(s.service).Run(s.name, args...)
	s.stopAtTheEnd(p)
	return p
}

// stopAtTheEnd ends a program cleanly with its row, because check would report its death.
func (s *fixture) stopAtTheEnd(p *world.Process) {
	s.Cleanup(func() { p.End(syscall.SIGTERM, s.Patience) })
}

// crashes returns the fault of a program that is killed.
func (s *fixture) crashes(p *world.Process) fault {
	p.AwaitRegistration(s.service)
	return func() func() {
		_, _ = p.Machine.Get(p.Machine.URL(port) + "/crash")(s.Context()) // it gets no answer
		return func() {
			s.Await("the program to end", func() error { return ended(p) })
			p.Restart()
		}
	}
}

func ended(p *world.Process) error {
	if p.Running() {
		return fmt.Errorf("%v runs", p)
	}
	return nil
}

// greeter is a TCP server with a sidecar, which speaks first. While it is full, it closes every connection instead.
func (s *fixture) greeter() (full *atomic.Bool) {
	s.Helper()
	program := s.machine().As(s.service).Program(registration(s.service, "tcp", "tcp", "--mesh")...)
	listener, err := program.Listen("tcp", fmt.Sprint(":", port))
	s.Must(err)
	s.Cleanup(func() { _ = listener.Close() })
	full = new(atomic.Bool)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			if !full.Load() {
				_, _ = io.WriteString(conn, "ok")
			}
			_ = conn.Close()
		}
	}()
	s.stopAtTheEnd(program.Process)
	program.AwaitRegistration(s.service)
	return full
}

// selfSigned returns a certificate of a host, also in PEM.
func (s *fixture) selfSigned(host string, notAfter time.Time) (*tls.Certificate, string) {
	s.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.Must(err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(notAfter.Unix()), DNSNames: []string{host}, NotBefore: notAfter.Add(-48 * time.Hour), NotAfter: notAfter,
	}
	template.Subject.CommonName = fmt.Sprint(host, notAfter.Unix())
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	s.Must(err)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, string(text)
}

// serveTLS serves a port with the current certificate. It closes each connection after one request, and resumes no session.
func (s *fixture) serveTLS(v *server, port int, clients tls.ClientAuthType, current func() (*tls.Certificate, error)) {
	s.Helper()
	listener, err := v.machine.Listen("tcp", fmt.Sprint(v.machine.IP(), ":", port))
	s.Must(err)
	config := &tls.Config{
		ClientAuth:             clients,
		SessionTicketsDisabled: true,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return current() },
	}
	s.serve(v, tls.NewListener(listener, config), nil)
	v.http.SetKeepAlivesEnabled(false)
}

func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
}

// slow answers after a delay.
func slow(delay time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(delay):
			fmt.Fprint(w, "ok")
		case <-r.Context().Done():
		}
	}
}

// oneIn gives every nth request to a handler, and answers the others.
func oneIn(n int64, handler http.HandlerFunc) http.HandlerFunc {
	var count atomic.Int64
	return func(w http.ResponseWriter, r *http.Request) {
		if count.Add(1)%n == 0 {
			handler(w, r)
			return
		}
		fmt.Fprint(w, "ok")
	}
}

// raw writes bytes in place of a response, and closes the connection.
func raw(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			panic(http.ErrAbortHandler) // HTTP/2
		}
		_, _ = io.WriteString(conn, text)
		_ = conn.Close()
	}
}

// breaksOff sends the start of a response.
func breaksOff(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Length", "1000")
	fmt.Fprint(w, "the start")
	_ = http.NewResponseController(w).Flush()
	<-time.After(100 * time.Millisecond) // the next chunk is computed, and the program panics
	panic(http.ErrAbortHandler)
}

// grpcStatus fails a call of gRPC or gRPC-Web before it has a message.
func grpcStatus(code string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		// A gRPC server reads the request first. grpc-go reports a call as a success if it ends before the request was sent.
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		if r.ProtoMajor == 2 {
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", code)
			return
		}
		w.Header().Set("Grpc-Status", code)
	}
}
