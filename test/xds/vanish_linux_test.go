//go:build e2e

package xds

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os/exec"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	grpcxds "google.golang.org/grpc/xds"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/internal/network"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

func waitsForTimeouts(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
}

func mustRun(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if t.Logf("%s\n%s", cmd, out); err != nil {
		t.Fatal(err)
	}
}

// The control plane never learns of the failure here, so each client has to detect it.
func TestClientsLeaveAnEndpointThatDropsAllPackets(t *testing.T) {
	waitsForTimeouts(t)
	if !network.Isolated(t) {
		return
	}
	near := freeAddress(t)
	serve(t, grpc.NewServer(), "near", near.String())
	s := xdsserver.New(t)
	s.Export(xdsserver.Set("shop/checkout", "west", near.String()), xdsserver.Set("shop/checkout", "east", plainServer(t, "backup")))
	s.Export(undeclared("shop/cart", "west", near.String()), undeclared("shop/cart", "east", plainServer(t, "backup")))

	b, forward := s.Bootstrap("shop/frontend"), freeAddress(t)
	proxy := envoy(t, b, xdsenvoy.Proxy{Forward: map[netip.AddrPort]string{forward: "checkout.shop"}}, delta)
	resolver, err := grpcxds.NewXDSResolverWithConfigForTesting([]byte(asJSON(t, b.GRPC())))
	must.OK(t, err)
	documented := grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 5 * time.Minute, Timeout: 20 * time.Second})
	clients := map[string]client{
		"Envoy over HTTP/2":                       through(t, proxy, "checkout.shop"),
		"Envoy over HTTP/2 to an undeclared port": through(t, proxy, "cart.shop"),
		"Envoy over TCP":                          through(t, forward, "checkout.shop"),
		"proxyless gRPC":                          dial(t, "xds:///checkout.shop", insecure.NewCredentials(), grpc.WithResolvers(resolver), documented),
	}
	for _, c := range clients {
		c.reaches(t, "near")
	}
	idle, err := net.Dial("tcp", forward.String())
	must.OK(t, err)
	defer idle.Close()
	_, err = idle.Read(make([]byte, 1)) // the server's HTTP/2 settings
	must.OK(t, err)

	for _, direction := range []string{"--source", "--destination"} {
		mustRun(t, exec.Command("iptables", "-A", "INPUT", direction, near.Addr().String(), "-j", "DROP"))
	}
	var running sync.WaitGroup
	for name, c := range clients {
		running.Go(func() { t.Run(name, func(t *testing.T) { c.reaches(t, "backup") }) })
	}
	running.Go(func() { t.Run("an idle TCP connection", func(t *testing.T) { awaitClose(t, idle) }) })
	running.Wait()
}

// undeclared returns a set whose port does not say which protocol it carries.
func undeclared(service, region, address string) *catalog.EndpointSet {
	set := xdsserver.Set(service, region, address)
	set.Ports[0].Name = "main"
	set.Endpoints[0].Ports = map[string]uint16{"main": netip.MustParseAddrPort(address).Port()}
	return set
}

// Each of these calls causes a ping, and a gRPC server closes a connection that has too many.
func TestSlowCallsToAnUndeclaredPortStayOpen(t *testing.T) {
	waitsForTimeouts(t)
	const calls, interval = 6, 17 * time.Second
	answer := make(chan struct{})
	slow := grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		<-answer
		return nil
	})
	s := xdsserver.New(t)
	s.Export(undeclared("shop/reports", "west", plainServer(t, "reports", slow)))
	proxy := envoy(t, s.Bootstrap("shop/frontend"), xdsenvoy.Proxy{}, delta)
	through(t, proxy, "reports.shop").reaches(t, "reports")
	conn, err := grpc.NewClient(proxy.String(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithAuthority("reports.shop"))
	must.OK(t, err)
	defer conn.Close()
	var streams []grpc.ClientStream
	for i := range calls {
		if i > 0 {
			time.Sleep(interval)
		}
		stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, "/shop.Reports/Build")
		must.OK(t, err)
		streams = append(streams, stream)
	}
	close(answer)
	for i, stream := range streams {
		if err := stream.RecvMsg(new(emptypb.Empty)); !errors.Is(err, io.EOF) {
			t.Errorf("call %d: %v", i+1, err)
		}
	}
}

func TestAPausedReceiverIsNotTakenForOneThatDropsAllPackets(t *testing.T) {
	waitsForTimeouts(t)
	const size, pause = 32 << 20, 25 * time.Second
	set := tcpService(t, "shop/files", func(conn *net.TCPConn) {
		fmt.Fprintln(conn, "hello\nfirst")
		time.Sleep(pause)
		n, _ := io.Copy(io.Discard, conn)
		fmt.Fprintln(conn, n)
	})
	set.Ports[0].AppProtocol = "tcp"
	s, forward := xdsserver.New(t), freeAddress(t)
	s.Export(set)
	envoy(t, s.Bootstrap("shop/frontend"), xdsenvoy.Proxy{Forward: map[netip.AddrPort]string{forward: "files.shop"}}, delta)
	upload := awaitSession(t, forward, "")
	_, err := upload.Write(make([]byte, size-len("first\n")))
	must.OK(t, errors.Join(err, upload.Conn.(*net.TCPConn).CloseWrite(), upload.expect(fmt.Sprint(size))))
}

func TestServeClosesAConnectionWithoutAHandshake(t *testing.T) {
	waitsForTimeouts(t)
	s := newSidecar(t)
	s.allow("shop/frontend")
	runEnvoy(t, asJSON(t, s.config), s.endpoint)
	awaitSession(t, s.endpoint, s.svid("shop/frontend"))
	conn, err := net.Dial("tcp", s.endpoint.String())
	must.OK(t, err)
	defer conn.Close()
	awaitClose(t, conn)
}
