//go:build e2e

package ingress

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/federator/federator/test/support/must"
)

// authServer decides by the header Authorization, over HTTP and over gRPC.
type authServer struct {
	authv3.UnimplementedAuthorizationServer
	http, grpc netip.AddrPort
	last       atomic.Pointer[check]
}

// check is what the server has been asked.
type check struct {
	method, target, body string
	header               http.Header
}

func listenOnLoopback(t testing.TB) (net.Listener, netip.AddrPort) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	return l, netip.MustParseAddrPort(l.Addr().String())
}

func newAuthServer(t testing.TB) *authServer {
	s := &authServer{}
	var l net.Listener
	l, s.http = listenOnLoopback(t)
	web := &http.Server{Handler: s}
	go func(l net.Listener) { _ = web.Serve(l) }(l)
	t.Cleanup(func() { _ = web.Close() })

	l, s.grpc = listenOnLoopback(t)
	server := grpc.NewServer()
	authv3.RegisterAuthorizationServer(server, s)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return s
}

// ServeHTTP knows the user ann, lets a guest pass without a name, and takes a number for the status of its answer.
func (s *authServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	s.last.Store(&check{r.Method, r.RequestURI, string(body), r.Header})
	credential := r.Header.Get("Authorization")
	code, err := strconv.Atoi(credential)
	switch h := w.Header(); {
	case credential == "ann":
		h["X-User"] = []string{"ann"}
		h["X-Group"] = []string{"a", "b"}
		h["Authorization"] = []string{"Bearer from-the-server"}
		h["Set-Cookie"] = []string{"session=renewed"}
		h["Content-Type"] = []string{"text/from-the-server"}
		h["X-Federator-Caller"] = []string{forged}
	case credential == "guest":
	case credential == "hang":
		<-r.Context().Done()
	case credential == "verbose":
		http.Error(w, strings.Repeat("x", 200<<10), http.StatusForbidden)
	case err == nil:
		h["Location"] = []string{"https://login.test/"}
		h["Set-Cookie"] = []string{"state=1", "nonce=2"}
		w.WriteHeader(code)
	default:
		http.Error(w, "log in", http.StatusUnauthorized)
	}
}

// Check implements [authv3.AuthorizationServer]. It allows the credential 403, which the HTTP server denies.
func (s *authServer) Check(_ context.Context, r *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	asked := r.GetAttributes().GetRequest().GetHttp()
	header := http.Header{}
	for name, value := range asked.GetHeaders() {
		header.Set(name, value)
	}
	s.last.Store(&check{asked.GetMethod(), asked.GetPath(), asked.GetBody() + string(asked.GetRawBody()), header})
	allow := func(headers ...string) (*authv3.CheckResponse, error) {
		allowed := &authv3.OkHttpResponse{}
		for _, line := range headers {
			name, value, _ := strings.Cut(line, ": ")
			allowed.Headers = append(allowed.Headers, &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value}})
		}
		return &authv3.CheckResponse{Status: &status.Status{}, HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: allowed}}, nil
	}
	denial := typev3.StatusCode_Unauthorized
	switch header.Get("Authorization") {
	case "200":
		denial = typev3.StatusCode_OK
	case "ann":
		return allow("x-verified-user: ann")
	case "forbidden":
		return allow(header.Get("X-Change"))
	case "guest", "403":
		return allow()
	case "invalid":
		return allow("x-user: a\r\nx-role: admin")
	case "500":
		return nil, io.ErrUnexpectedEOF
	}
	return &authv3.CheckResponse{
		Status: &status.Status{Code: int32(codes.Unauthenticated)},
		HttpResponse: &authv3.CheckResponse_DeniedResponse{
			DeniedResponse: &authv3.DeniedHttpResponse{Status: &typev3.HttpStatus{Code: denial}},
		},
	}, nil
}
