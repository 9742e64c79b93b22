//go:build e2e

package xds

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// These tests change a security setting while connections and streams are open.

// echoService has one bidirectional stream, which returns every message.
var echoService = grpc.ServiceDesc{ServiceName: "test.Echo", Streams: []grpc.StreamDesc{{
	StreamName: "Stream", ClientStreams: true, ServerStreams: true,
	Handler: func(_ any, stream grpc.ServerStream) error {
		for {
			if err := stream.RecvMsg(&emptypb.Empty{}); err != nil {
				return err
			}
			if err := stream.SendMsg(&emptypb.Empty{}); err != nil {
				return err
			}
		}
	},
}}}

// echoStream sends one message on an open stream and waits for its echo.
type echoStream func() error

// openStream waits until a stream works.
func openStream(t testing.TB, conn *grpc.ClientConn) (echo echoStream) {
	t.Helper()
	await.Until(t, patience, "a stream to open", func() error {
		stream, err := conn.NewStream(t.Context(), &echoService.Streams[0], "/test.Echo/Stream")
		if err != nil {
			return err
		}
		echo = func() error {
			_ = stream.SendMsg(&emptypb.Empty{}) // RecvMsg returns the reason
			return stream.RecvMsg(&emptypb.Empty{})
		}
		return echo()
	})
	return echo
}

func (echo echoStream) ends(t testing.TB) {
	t.Helper()
	await.Until(t, patience, "the stream to end", func() error {
		if echo() == nil {
			return errors.New("it still works")
		}
		return nil
	})
}

// stops waits until twenty calls in a row fail.
func (c client) stops(t testing.TB) {
	t.Helper()
	c.reaches(t, "")
}

// reachesAll waits until each of the servers has answered.
func (c client) reachesAll(t testing.TB, servers ...string) {
	t.Helper()
	for _, server := range servers {
		await.Until(t, patience, server+" to answer", func() error {
			if name, _, err := c(); name != server {
				return fmt.Errorf("found %q, %v", name, err)
			}
			return nil
		})
	}
}

// tlsServer has the identity shop/NAME and does not use xDS, so only its clients can stop calls.
func tlsServer(t testing.TB, s *xdsserver.Server, name string) string {
	return plainServer(t, name, grpc.Creds(showing(s.SVID("shop/"+name, time.Now()))))
}

// servedBy returns the set of a service in west with the given identities.
func servedBy(service string, identities []string, addresses ...string) *catalog.EndpointSet {
	set := xdsserver.Set(service, "west", addresses...)
	set.Identities = identities
	return set
}

func TestConnectedClientsStopCallingInPlaintext(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, s *xdsserver.Server, connect connect) {
		plaintextStops(t, s, connect(s.Bootstrap("shop/frontend"), "checkout.shop"))
	})
}

// plaintextStops requires mTLS of a service whose server keeps accepting plaintext.
func plaintextStops(t *testing.T, s *xdsserver.Server, c client) {
	s.Export(offering(xdsserver.Set("shop/checkout", "west", plainServer(t, "plaintext"))))
	c.reaches(t, "plaintext")
	s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{})
	c.stops(t)
	s.Object(catalog.KindMTLS, "shop/checkout", nil)
	c.reaches(t, "plaintext")
}

func TestConnectedClientsLeaveARemovedIdentityAndLoseNoCall(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, s *xdsserver.Server, connect connect) {
		removedIdentityStops(t, s, connect(s.Bootstrap("shop/frontend"), "checkout.shop"))
	})
}

// removedIdentityStops removes and adds an identity whose server stays among the endpoints.
func removedIdentityStops(t *testing.T, s *xdsserver.Server, c client) {
	addresses := []string{tlsServer(t, s, "kept"), tlsServer(t, s, "removed")}
	both := servedBy("shop/checkout", []string{"shop/kept", "shop/removed"}, addresses...)
	s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{})
	s.Export(both)
	c.reachesAll(t, "kept", "removed")
	acknowledged(t, s)
	losing(t, 0, map[string]client{"the client": c}, func() {
		s.Export(servedBy("shop/checkout", []string{"shop/kept"}, addresses...))
		c.reaches(t, "kept")
		acknowledged(t, s)
		s.Export(both)
		c.reachesAll(t, "removed")
		acknowledged(t, s)
	})
}

func TestAPortChangeLosesNoCall(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, s *xdsserver.Server, connect connect) {
		portChanges(t, s, connect(s.Bootstrap("shop/frontend"), "checkout.shop"))
	})
}

// portChanges replaces the only port of a service, and with it the cluster, while a client calls
// without a pause.
func portChanges(t *testing.T, s *xdsserver.Server, c client) {
	for port := range uint16(5) {
		name := fmt.Sprint("port ", 80+port)
		set := xdsserver.Set("shop/checkout", "west", plainServer(t, name))
		set.Ports[0].Number += port
		if s.Export(set); port == 0 {
			c.reaches(t, name)
		}
		for found, deadline := "", time.Now().Add(patience); found != name; {
			var err error
			if found, _, err = c(); err != nil || time.Now().After(deadline) {
				t.Fatalf("expected every call to succeed until %s answers, found %q, %v", name, found, err)
			}
		}
		acknowledged(t, s)
	}
}

func TestForwardedConnectionsCloseOnlyWhenTheirServerLosesAccess(t *testing.T) {
	t.Parallel()
	s := xdsserver.New(t)
	listener, err := tls.Listen("tcp", anyPort, xdsserver.Showing(s.SVID("shop/a", time.Now())))
	must.OK(t, err)
	secure, one, two := serveOn(t, grpc.NewServer(), "a", listener).address, []string{"shop/a"}, []string{"shop/a", "shop/b"}
	s.Object(catalog.KindMTLS, "shop/added", catalog.MTLS{})
	s.Object(catalog.KindMTLS, "shop/removed", catalog.MTLS{})
	s.Export(servedBy("shop/added", one, secure), servedBy("shop/removed", two, secure), servedBy("shop/required", one, plainServer(t, "plaintext")))
	forward, conns, streams := map[netip.AddrPort]string{}, map[string]*grpc.ClientConn{}, map[string]echoStream{}
	for _, name := range []string{"added", "removed", "required"} {
		at := freeAddress(t)
		forward[at], conns[name] = name+".shop", channel(t, at.String(), insecure.NewCredentials())
	}
	envoy(t, s.Bootstrap("shop/frontend"), xdsenvoy.Proxy{Forward: forward}, delta)
	for name, conn := range conns {
		streams[name] = openStream(t, conn)
	}

	s.Export(servedBy("shop/added", two, secure))
	s.Export(servedBy("shop/removed", []string{"shop/b"}, secure))
	streams["removed"].ends(t)
	s.Object(catalog.KindMTLS, "shop/required", catalog.MTLS{})
	streams["required"].ends(t)
	if err := streams["added"](); err != nil { // two drain times have passed
		t.Errorf("expected an added identity to close nothing, found %v", err)
	}
	calling(conns["removed"]).stops(t)
	calling(conns["required"]).stops(t)
}

// Neither gRPC nor Envoy's HTTP port ends a stream that is open, so the server's side has to.
func TestOpenStreamsEndAtAServerBehindEnvoy(t *testing.T) {
	t.Parallel()
	s := xdsserver.New(t)
	endpoint, program := freeAddress(t), netip.MustParseAddrPort(plainServer(t, "program"))
	s.Export(offering(xdsserver.Set("shop/checkout", "west", endpoint.String())))
	envoy(t, s.Bootstrap("shop/checkout"), xdsenvoy.Proxy{Serve: map[netip.AddrPort]netip.AddrPort{endpoint: program}}, delta)
	proxy := envoy(t, s.Bootstrap("shop/frontend"), xdsenvoy.Proxy{}, delta)
	direct := proxylessChannel(t, asJSON(t, s.Bootstrap("shop/frontend").GRPC()), "checkout.shop")
	proxied := channel(t, proxy.String(), insecure.NewCredentials(), grpc.WithAuthority("checkout.shop"))
	for _, change := range []func(){
		func() { s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{}) },
		func() { s.Export(servedBy("shop/checkout", []string{"shop/other"}, endpoint.String())) },
	} {
		streams := []echoStream{openStream(t, direct), openStream(t, proxied)}
		change()
		for _, stream := range streams {
			stream.ends(t)
		}
	}
	calling(direct).stops(t)
	calling(proxied).stops(t)
}

// The clients of this test do not use xDS, so only the server can stop their calls.
func TestAGRPCServerDrainsConnectionsThatLoseAccess(t *testing.T) {
	t.Parallel()
	s, at := xdsserver.New(t), freeAddress(t).String()
	s.Export(offering(xdsserver.Set("shop/checkout", "west", at)))
	xdsServer(t, asJSON(t, s.Bootstrap("shop/checkout").GRPC()), "west", at)
	allow := func(callers ...string) { s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{Callers: callers}) }
	as := func(caller string) *grpc.ClientConn { return channel(t, at, showing(s.SVID(caller, time.Now()))) }

	plaintext := dial(t, at, insecure.NewCredentials())
	plaintext.reaches(t, "west")
	allow("shop/removed")
	plaintext.stops(t)

	removed, added := as("shop/removed"), calling(as("shop/added"))
	calling(removed).reaches(t, "west")
	allow("shop/added", "shop/removed")
	added.reaches(t, "west")
	acknowledged(t, s)
	if state := removed.GetState(); state != connectivity.Ready {
		t.Errorf("expected an added caller to drain nothing, found the state %s", state)
	}
	losing(t, 0, map[string]client{"the remaining caller": added}, func() {
		allow("shop/added")
		patience, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if !removed.WaitForStateChange(patience, connectivity.Ready) {
			t.Fatal("expected the connection of the removed caller to be drained")
		}
		calling(removed).fails(t, "PermissionDenied")
	})
}

// grpc-go has no drain timeout. The manual recommends a maximum connection age instead.
func TestAGoServerWithAMaximumConnectionAgeEndsTheStreamOfARemovedCaller(t *testing.T) {
	t.Parallel()
	s := xdsserver.New(t)
	secured(t, s, grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: time.Second, MaxConnectionAgeGrace: time.Second}))
	conn := proxylessChannel(t, asJSON(t, s.Bootstrap("shop/frontend").GRPC()), "checkout.shop")
	stream := openStream(t, conn)
	s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{Callers: []string{"shop/other"}})
	calling(conn).fails(t, "PermissionDenied")
	stream.ends(t)
}
