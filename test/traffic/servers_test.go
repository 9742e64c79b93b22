//go:build e2e

package traffic

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	xdscredentials "google.golang.org/grpc/credentials/xds"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	grpcxds "google.golang.org/grpc/xds"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/xds/inprocess"
)

const healthPath = "/healthz"

// echo is a request as a server received it. It is also the body of the response.
type echo struct {
	Server, Method, Host string
	// Path includes the query. For gRPC it is /SERVICE/METHOD.
	Path   string
	Header http.Header
	// Peer is the address of the connection's other end.
	Peer string
	// Caller is the path of the SPIFFE ID that an xDS-enabled gRPC server saw.
	Caller string
}

// behavior is how a server answers one request. The zero value succeeds at once.
type behavior struct {
	delay           time.Duration
	status          int        // of HTTP
	code            codes.Code // of gRPC
	header, trailer map[string]string
}

// echoServer answers every path and every gRPC method with an [echo].
type echoServer struct {
	name     string
	ip       string // of its endpoint, whose port is servicePort
	identity string // NAMESPACE/ACCOUNT, if it can use mTLS
	// stop closes the server's port and connections.
	stop func()

	mu        sync.Mutex
	behave    func(echo) behavior
	unhealthy bool
	received  []echo
}

func (e *echoServer) address() string { return fmt.Sprint(e.ip, ":", servicePort) }

// setBehavior decides how later requests are answered. The function may block. Nil restores success.
func (e *echoServer) setBehavior(behave func(echo) behavior) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.behave = behave
}

// setHealthy decides the result of health checks, which do not count as requests.
func (e *echoServer) setHealthy(healthy bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unhealthy = !healthy
}

// requests returns all requests that the server has received.
func (e *echoServer) requests() []echo {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.received)
}

func (e *echoServer) handle(ctx context.Context, seen echo) (b behavior, body []byte) {
	e.mu.Lock()
	seen.Server = e.name
	e.received = append(e.received, seen)
	behave := e.behave
	e.mu.Unlock()
	if behave != nil {
		b = behave(seen)
	}
	if b.delay > 0 && !wait.For(ctx, b.delay) {
		// The caller's deadline has passed here. A successful answer could still beat the caller's own timer.
		b.status, b.code = http.StatusGatewayTimeout, codes.DeadlineExceeded
	}
	body, _ = json.Marshal(seen) // it has only strings
	return b, body
}

func (e *echoServer) serveHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == healthPath {
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.unhealthy {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return
	}
	b, body := e.handle(r.Context(), echo{Method: r.Method, Host: r.Host, Path: r.RequestURI, Header: r.Header, Peer: r.RemoteAddr})
	for name, value := range b.header {
		w.Header().Set(name, value)
	}
	w.WriteHeader(cmp.Or(b.status, http.StatusOK))
	_, _ = w.Write(body) // the client reports a failure
}

func (e *echoServer) serveGRPC(_ any, stream grpc.ServerStream) error {
	if err := stream.RecvMsg(&wrapperspb.BytesValue{}); err != nil {
		return err
	}
	md, _ := metadata.FromIncomingContext(stream.Context())
	from, _ := peer.FromContext(stream.Context())
	seen := echo{Method: http.MethodPost, Host: strings.Join(md[":authority"], ""), Header: asHeader(md), Peer: from.Addr.String()}
	seen.Path, _ = grpc.MethodFromServerStream(stream)
	if tls, secure := from.AuthInfo.(credentials.TLSInfo); secure && tls.SPIFFEID != nil {
		seen.Caller = tls.SPIFFEID.Path
	}
	b, body := e.handle(stream.Context(), seen)
	stream.SetTrailer(metadata.New(b.trailer))
	if err := stream.SetHeader(metadata.New(b.header)); err != nil {
		return err
	}
	if b.code != codes.OK {
		return status.Error(b.code, "failed by "+e.name)
	}
	return stream.SendMsg(wrapperspb.Bytes(body))
}

func asHeader(md metadata.MD) http.Header {
	header := http.Header{}
	for name, values := range md {
		header[http.CanonicalHeaderKey(name)] = values
	}
	return header
}

func (s *scenario) listen(e *echoServer) net.Listener {
	s.Helper()
	e.ip = s.local.Address()
	l, err := net.Listen("tcp", e.address())
	must.OK(s, err)
	return l
}

// server starts a plaintext server that knows nothing of xDS. Its one port speaks HTTP/1.1, HTTP/2
// and gRPC. Its gRPC failures always have headers, so gRPC clients do not retry them; use
// [scenario.grpcServer] for that.
func (s *scenario) server(name string) *echoServer {
	s.Helper()
	e := &echoServer{name: name}
	rpc := grpc.NewServer(grpc.UnknownServiceHandler(e.serveGRPC))
	web := &http.Server{Protocols: new(http.Protocols), ReadHeaderTimeout: patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			rpc.ServeHTTP(w, r)
		} else {
			e.serveHTTP(w, r)
		}
	})}
	web.Protocols.SetHTTP1(true)
	web.Protocols.SetUnencryptedHTTP2(true)
	go web.Serve(s.listen(e))
	e.stop = func() { _ = web.Close() }
	s.Cleanup(e.stop)
	return e
}

// grpcServer starts a plaintext server that speaks only gRPC, and knows nothing of xDS.
func (s *scenario) grpcServer(name string, options ...grpc.ServerOption) *echoServer {
	s.Helper()
	e := &echoServer{name: name}
	server := grpc.NewServer(append(options, grpc.UnknownServiceHandler(e.serveGRPC))...)
	go server.Serve(s.listen(e))
	e.stop = server.Stop
	s.Cleanup(e.stop)
	return e
}

// xdsServer starts an xDS-enabled gRPC server that runs as an account, and returns when it serves.
func (s *scenario) xdsServer(region, account, name string, options ...grpc.ServerOption) *echoServer {
	s.Helper()
	e := &echoServer{name: name, identity: s.identity(account)}
	bootstrap, _ := s.bootstrap(region, account)
	creds, err := xdscredentials.NewServerCredentials(xdscredentials.ServerOptions{FallbackCreds: insecure.NewCredentials()})
	must.OK(s, err)
	waiting, serving := context.WithTimeout(s.Context(), patience)
	defer serving()
	server, err := grpcxds.NewGRPCServer(append(options,
		grpc.Creds(creds), grpc.UnknownServiceHandler(e.serveGRPC), grpcxds.BootstrapContentsForTesting(inprocess.Bootstrap([]byte(bootstrap))),
		grpcxds.ServingModeCallback(func(_ net.Addr, now grpcxds.ServingModeChangeArgs) {
			if now.Mode == connectivity.ServingModeServing {
				serving()
			}
		}))...)
	must.OK(s, err)
	go server.Serve(s.listen(e))
	e.stop = server.Stop
	s.Cleanup(e.stop)
	if <-waiting.Done(); waiting.Err() != context.Canceled {
		s.Fatalf("the server %s did not get its listener", name)
	}
	return e
}

// sidecar starts a [scenario.server] behind an Envoy with --serve that runs as an account. The
// server's address is then that of Envoy.
func (s *scenario) sidecar(region, account, name string) (*echoServer, *envoyProxy) {
	s.Helper()
	e := s.server(name)
	program := e.address()
	e.ip, e.identity = s.local.Address(), s.identity(account)
	return e, s.startEnvoy(region, account, e.address(), "--listen", "off", "--serve", e.address()+"="+program)
}
